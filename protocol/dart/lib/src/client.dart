import 'dart:async';
import 'dart:convert';

import 'client_state.dart';
import 'codes.dart';
import 'connection.dart';
import 'endpoints.dart';
import 'errors.dart';
import 'joined_room.dart';
import 'json.dart';
import 'limits.dart';
import 'membership.dart';
import 'outbox.dart';
import 'room.dart';
import 'session.dart';
import 'socket.dart';
import 'tokens.dart';

/// A connection to Barrage that reconnects and resumes by itself.
class BarrageClient {
  /// Starts to connect to [endpoints], such as `wss://chat.example.com/v1/ws`,
  /// or to those that the URL [discover] lists.
  ///
  /// Without [token], the user is a guest. [timeout] limits each request,
  /// including its retries. [openSocket] replaces the WebSocket of `dart:io`.
  BarrageClient({
    List<Uri> endpoints = const [],
    Uri? discover,
    TokenCallback? token,
    Duration timeout = const Duration(seconds: 30),
    NetworkType network = NetworkType.other,
    SocketOpener openSocket = IoSocket.new,
  }) : _timeout = timeout {
    if (endpoints.isEmpty && discover == null) {
      throw ArgumentError('No server is configured: set endpoints or discover');
    }
    for (final url in endpoints) {
      _checkUrl(url, 'endpoints', 'ws');
    }
    if (discover != null) _checkUrl(discover, 'discover', 'http');
    RangeError.checkValueInInterval(timeout.inMilliseconds, 1,
        maxPublishTimeout, 'timeout in milliseconds');
    final urls = [
      for (final url in endpoints)
        url.pathSegments.isEmpty ? url.replace(path: '/v1/ws') : url
    ];
    _connection = Connection(
        Endpoints(urls, discover), openSocket, Tokens(token, _joinAll),
        onState: _onState, onFrame: _route, joinEarly: _joinAll);
    _connection
      ..network = network
      ..restart();
  }

  final Duration _timeout;
  final _rooms = <String, Membership>{};
  final _states = StreamController<ClientState>.broadcast();
  late final Connection _connection;
  late final _outbox = Outbox(_connection, _timeout.inMilliseconds);

  /// The current state of the connection.
  ClientState get state => _connection.state;

  /// The changes of [state]. The stream ends after [Closed].
  Stream<ClientState> get states => _states.stream;

  /// The edge's current interval between heartbeats, for diagnostics.
  Duration get heartbeatInterval =>
      Duration(milliseconds: _connection.heartbeat.interval);

  /// Whether the app is visible. In the background, heartbeats are rarer.
  bool get foreground => !_connection.heartbeat.background;

  set foreground(bool value) {
    if (value == foreground) return;
    _connection.heartbeat.background = !value;
    if (value) _connection.wake();
  }

  /// Reports that the device has changed networks, even to one of the same
  /// [type]. The client reconnects, and forgets the old network's timeout.
  void networkChanged(NetworkType type) {
    _connection
      ..network = type
      ..restart()
      ..heartbeat.forgetNetwork();
  }

  /// Connects again with a new token, for example after the user signs in.
  void reconnect() {
    _outbox.forgetUser();
    for (final room in _rooms.values) {
      room.refusal = null; // it may not apply to the new token
    }
    _connection
      ..tokens.forget()
      ..restart();
  }

  /// Joins a room, beginning with up to [recent] earlier messages.
  ///
  /// A busy room is sampled at [deliverRate] messages a second: 5, 10, 20 or
  /// 50. Null follows the room's policy, and 0 asks for every message. With
  /// [reactions], the room reports its totals.
  ///
  /// Throws a [BarrageException] if the join is refused or times out.
  Future<Room> join(String name,
      {int recent = 0, int? deliverRate, bool reactions = false}) async {
    RangeError.checkValueInInterval(recent, 0, maxRecent, 'recent');
    RangeError.checkNotNegative(deliverRate ?? 0, 'deliverRate');
    if (state case Closed(:final error)) throw error;
    if (utf8.encode(name).length > maxRoomName) {
      throw BarrageException(
          ErrorCode.badRoom, 'a room name has at most $maxRoomName bytes');
    }
    if (_rooms.containsKey(name)) {
      throw BarrageException(ErrorCode.alreadyJoined,
          '$name is already joined; share its Room, or leave it first');
    }
    final membership = _rooms[name] = Membership(
      name,
      _connection,
      recent: recent,
      watchReactions: reactions,
      sampling: deliverRate == null
          ? {'samples': true}
          : {'deliver_rate': deliverRate},
    );
    membership.join();
    try {
      await membership.firstJoin.future.timeout(_timeout,
          onTimeout: () => throw BarrageException(ErrorCode.timeout,
              'could not join $name in time${_connection.cause}'));
    } on BarrageException {
      _leave(membership);
      rethrow;
    }
    return JoinedRoom(
        membership, _outbox, _timeout.inMilliseconds, () => _leave(membership));
  }

  /// Disconnects, fails pending requests, and ends all streams.
  Future<void> close() async => _connection
      .close(BarrageException(ErrorCode.closed, 'the client was closed'));

  void _leave(Membership room) {
    if (_rooms[room.name] == room) _rooms.remove(room.name);
    room.close(BarrageException(
        ErrorCode.notJoined, '${room.name} was left; join it again'));
  }

  void _joinAll([Session? attempt]) {
    for (final room in _rooms.values) {
      room.join(attempt);
    }
  }

  void _onState(ClientState state) {
    _states.add(state);
    if (state is Connected) {
      _joinAll();
      _outbox.connected(_connection.session!, state.user);
    } else if (state is Closed) {
      _outbox.close(state.error);
      for (final room in _rooms.values) {
        room.close(state.error);
      }
      _rooms.clear();
      unawaited(_states.close());
    }
  }

  void _route(Json frame) {
    for (final MapEntry(key: type, :value) in frame.entries) {
      if (value is Json) _rooms[value['room']]?.receive(type, value);
    }
  }
}

void _checkUrl(Uri url, String name, String scheme) {
  if (url.host.isEmpty ||
      (url.scheme != scheme && url.scheme != '${scheme}s')) {
    throw ArgumentError.value(
        '$url', name, 'must begin with ${scheme}s://HOST or $scheme://HOST');
  }
}
