import 'dart:async';
import 'dart:convert';

import 'clock.dart';
import 'codes.dart';
import 'errors.dart';
import 'json.dart';
import 'socket.dart';

const _connectTimeout = 10000;

typedef _Call = ({
  void Function(Json)? onReply,
  void Function(BarrageException)? onError
});

/// One connection: its handshake, and the matching of replies to commands.
///
/// It uses callbacks because a future would let the next push overtake a reply.
class Session {
  Session(this.endpoint, {required this.onFrame, required this.onEnd});

  final Uri endpoint;
  final void Function(Session, Json) onFrame;
  final void Function(Session, BarrageException) onEnd;

  /// Called with the name of each command that was sent.
  void Function(String)? onSend;

  /// The content of `connected`.
  Json hello = {};

  /// The `reconnect` of the server's `close`.
  Redirect? redirect;

  final startedAt = now();
  var receivedAt = now();

  /// The time of the last frame in either direction.
  var activeAt = now();

  /// The silence before the last frame from the server.
  var silence = 0;

  /// Whether the socket ended although neither side had closed the session.
  var broke = false;
  var ended = false;

  final _calls = <int, _Call>{};

  /// The room of each `leave` that has no reply yet.
  final _leaving = <String>[];
  final _deadline = Alarm();
  BarrageSocket? _socket;
  var _lastId = 0;
  var _clockOffset = 0;
  var _retiring = false;

  String get user => hello.string('user');

  bool get awaitsReply => _calls.isNotEmpty;

  /// The server's clock, in Unix milliseconds.
  int get serverTime => now() + _clockOffset;

  /// Opens the socket, and sends the result of [connect] as the first command.
  /// [onOpened] may send more without waiting for the reply.
  Future<void> open(
      SocketOpener opener, Json Function() connect, void Function() onConnected,
      {void Function()? onOpened}) async {
    _deadline.set(_connectTimeout, () => drop('no answer to connect'));
    try {
      final messages = await (_socket = opener(endpoint)).opened;
      messages.listen(_receive,
          onError: _break, onDone: () => _break('the connection broke'));
    } on Object catch (error) {
      return _break(error);
    }
    send('connect', {'client': 'barrage-dart', ...connect()}, onError: end,
        onReply: (frame) {
      hello = checked(frame['connected'], 'connected');
      _clockOffset = hello.integer('time_ms') - now();
      _deadline.cancel();
      onConnected();
    });
    if (!ended) onOpened?.call();
  }

  /// Sends a command. If the session ends before the reply, [onError] gets
  /// [ErrorCode.unreachable].
  void send(String command, Json body,
      {void Function(Json)? onReply,
      void Function(BarrageException)? onError}) {
    if (ended) return onError?.call(_unreachable('the connection has ended'));
    final hasReply = command != 'heartbeat_ack';
    if (hasReply) _calls[++_lastId] = (onReply: onReply, onError: onError);
    activeAt = now();
    _socket?.send(jsonEncode({if (hasReply) 'id': _lastId, command: body}));
    onSend?.call(command);
  }

  void leave(String room) {
    void answered(Object _) => _leaving.remove(room);
    _leaving.add(room);
    send('leave', {'room': room}, onReply: answered, onError: answered);
  }

  /// Returns an error if the edge does not list [feature], and so would ignore
  /// the fields that need it.
  BarrageException? lacks(String feature) => hello
          .list<String>('features')
          .contains(feature)
      ? null
      : BarrageException(ErrorCode.unsupported,
          'this server does not support $feature; upgrade it, or do without');

  bool isLeaving(String room) => _leaving.contains(room);

  /// Ends the session when it has all its replies, or after [timeout].
  void retire(int timeout) {
    _retiring = true;
    _deadline.set(awaitsReply ? timeout : 0, drop);
  }

  void drop([String reason = 'the client closed the connection']) =>
      end(_unreachable(reason));

  void end(BarrageException error) {
    if (ended) return;
    ended = true;
    _deadline.cancel();
    _socket?.close();
    onEnd(this, error);
    for (final call in _calls.values) {
      call.onError
          ?.call(BarrageException(ErrorCode.unreachable, error.message));
    }
    _calls.clear();
  }

  BarrageException _unreachable(String reason) =>
      BarrageException(ErrorCode.unreachable, '$endpoint: $reason');

  void _break(Object cause) {
    if (ended) return;
    broke = true;
    drop('$cause');
  }

  void _receive(Object? message) {
    try {
      for (final line in checked<String>(message, 'a message').split('\n')) {
        if (!ended && line.isNotEmpty) {
          _dispatch(checked(jsonDecode(line), 'a frame'));
        }
      }
    } on FormatException catch (error) {
      end(BarrageException(ErrorCode.badFrame,
          '$endpoint sent an invalid frame: ${error.message}'));
    }
  }

  void _dispatch(Json frame) {
    silence = now() - activeAt;
    activeAt = receivedAt = now();
    if (frame.object('close') case final close?) {
      redirect = close.parse('reconnect', Redirect.fromJson);
      return end(BarrageException.fromJson(close));
    }
    if (frame.object('features') case final push?) {
      hello = {...hello, 'features': push.list<String>('features')};
    }
    final id = frame.integer('id');
    if (frame.parse('error', _readError) case final error?) {
      _calls.remove(id)?.onError?.call(error);
    } else {
      // If the reply is invalid, the call stays and fails with the session.
      _calls[id]?.onReply?.call(frame);
      _calls.remove(id);
    }
    if (!ended) onFrame(this, frame);
    if (_retiring && !awaitsReply) drop();
  }
}

BarrageException _readError(Json json) => json.flag('other_user')
    ? OtherUser.fromJson(json)
    : BarrageException.fromJson(json);

/// The refusal of a `refresh` whose token is valid, but for another user.
final class OtherUser extends BarrageException {
  OtherUser.fromJson(super.json) : super.fromJson();
}

/// The server's request to connect elsewhere.
class Redirect {
  Redirect.fromJson(Json json)
      : endpoints = json.list('endpoints'),
        delay = json.integer('wait_max_ms') == 0
            ? null
            : between(json.integer('wait_min_ms'), json.integer('wait_max_ms'));

  final List<String> endpoints;
  final int? delay;
}
