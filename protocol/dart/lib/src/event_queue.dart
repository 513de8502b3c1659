import 'dart:async';

import 'events.dart';

const _maxBacklog = 10000;

/// A broadcast stream that keeps events while it has no listener.
class EventQueue {
  final _backlog = <RoomEvent>[];
  late final _controller =
      StreamController<RoomEvent>.broadcast(onListen: _drain);

  late final Stream<RoomEvent> stream = _controller.stream;

  void add(RoomEvent event) {
    if (_controller.isClosed) return;
    if (_controller.hasListener) return _controller.add(event);
    if (_backlog.length == _maxBacklog) {
      _backlog
        ..clear()
        ..add(ResetEvent());
    }
    _backlog.add(event);
  }

  void close() => unawaited(_controller.close());

  void _drain() {
    _backlog
      ..forEach(_controller.add)
      ..clear();
  }
}
