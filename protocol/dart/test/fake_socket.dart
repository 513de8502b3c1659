import 'dart:async';
import 'dart:convert';

import 'package:barrage/barrage.dart';
import 'package:barrage/src/json.dart';

import 'expect.dart';

/// A connection whose server is the test.
class FakeSocket implements BarrageSocket {
  FakeSocket(this._onFrame, this._onClose);

  final void Function(FakeSocket, Json) _onFrame;
  final void Function(FakeSocket) _onClose;
  final incoming = StreamController<Object?>();
  final _opened = Completer<Stream<Object?>>();
  final _ids = <int>{};

  void accept() => _opened.complete(incoming.stream);
  void refuse() {
    cut();
    _opened.completeError(Exception('refused'));
  }

  void cut() => unawaited(incoming.close());
  void push(Object? frame) => incoming.add(jsonEncode(frame));

  @override
  Future<Stream<Object?>> get opened => _opened.future;

  @override
  void send(String text) {
    final frame = jsonDecode(text) as Json;
    if (frame.containsKey('connect') != _ids.isEmpty) {
      fail('connect must come first, and once: $text');
    }
    final id = frame.integer('id');
    if (frame['heartbeat_ack'] == null && (id == 0 || !_ids.add(id))) {
      fail('bad id: $text');
    }
    if (!incoming.isClosed) _onFrame(this, frame);
  }

  @override
  void close() {
    if (!incoming.isClosed) _onClose(this);
  }
}
