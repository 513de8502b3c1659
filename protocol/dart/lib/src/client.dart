import 'dart:async';
import 'dart:convert';

import 'client_state.dart';
import 'codes.dart';
import 'connection.dart';
import 'endpoints.dart';
import 'errors.dart';
import 'event_queue.dart';
import 'ignored.dart';
import 'json.dart';
import 'limits.dart';
import 'membership.dart';
import 'outbox.dart';
import 'room.dart';
import 'room_handle.dart';
import 'session.dart';
import 'socket.dart';
import 'tokens.dart';

/// A connection to Barrage that reconnects and resumes by itself.
class BarrageClient {
  /// Starts to connect to [endpoints], such as `https://chat.example.com`,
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
      _checkUrl(url, 'endpoints', ['https', 'http', 'wss', 'ws']);
    }
    if (discover != null) _checkUrl(discover, 'discover', ['https', 'http']);
    RangeError.checkValueInInterval(timeout.inMilliseconds, 1,
        maxPublishTimeout, 'timeout in milliseconds');
    final urls = endpoints.map(_socketUrl).toList();
    _connection = Connection(Endpoints(urls, discover), openSocket, token,
        onState: _onState, onFrame: _route, joinAll: _joinAll);
    _connection
      ..network = network
      ..restart();
  }

  final Duration _timeout;
  final _rooms = <String, Membership>{};
  final _ignored = IgnoreList();
  final _states = StreamController<ClientState>.broadcast();
  late final Connection _connection;

  /// Whether [reconnect] was called since the last connection.
  var _userMayChange = false;
  late final _outbox = Outbox(_connection, _timeout.inMilliseconds);

  /// The current state of the connection.
  ClientState get state => _connection.state;

  /// The changes of [state]. The stream ends with [close].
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
    _connection.network = type;
    if (state is! Closed) _connection.restart();
    _connection.heartbeat.forgetNetwork();
  }

  /// Connects again with a new token, for example after the user signs in.
  /// That also starts a client that has stopped because its token was refused.
  void reconnect() {
    if (_connection.disposed) return;
    _userMayChange = true;
    _outbox.forgetUser();
    for (final room in _rooms.values) {
      room.refusal = null; // it may not apply to the new token
    }
    _connection.restart();
  }

  /// Joins a room, beginning with up to [recent] earlier messages.
  ///
  /// A busy room is sampled at [deliverRate] messages a second: 5, 10, 20 or
  /// 50. Null follows the room's policy, and 0 asks for every message. With
  /// [reactions], the room reports its totals.
  ///
  /// Each call returns a [Room] of its own, and the client leaves when all of
  /// them are left. See [RoomHandles.room] for a join that can be given up.
  ///
  /// Throws a [BarrageException] if the join is refused or times out.
  Future<Room> join(String name,
      {int recent = 0, int? deliverRate, bool reactions = false}) async {
    final handle = room(name,
        recent: recent, deliverRate: deliverRate, reactions: reactions);
    try {
      await handle.join();
    } on BarrageException {
      handle.leave();
      rethrow;
    }
    return handle;
  }

  /// Disconnects, fails pending requests, and ends all streams.
  Future<void> close() async => _connection
      .close(BarrageException(ErrorCode.closed, 'the client was closed'));

  void _release(Membership room, EventQueue events) {
    room.handles.remove(events);
    if (!room.handles.isEmpty) return;

    if (_rooms[room.name] == room) _rooms.remove(room.name);
    room.close(BarrageException(
        ErrorCode.notJoined, '${room.name} was left; join it again'));
  }

  void _joinAll([Session? attempt]) {
    if (_userMayChange) return; // then the positions may be of no use
    for (final room in _rooms.values) {
      room.join(attempt);
    }
  }

  void _onState(ClientState state) {
    _states.add(state);
    if (_isSignedOut(state)) {
      for (final room in _rooms.values) {
        room.signedOut();
      }
    }

    if (state is Connected) {
      _userMayChange = false;
      for (final room in _rooms.values) {
        room.connected(_connection.session!);
      }
      _outbox.connected(_connection.session!, state.user);
    } else if (state is Closed) {
      _outbox.close(state.error);
      _rooms.values.forEach(_stopIfClosed);
      if (_connection.disposed) {
        unawaited(_states.close());
        _ignored.close();
      }
    }
  }

  /// Whether the user may have left, and no connection can tell who is there.
  bool _isSignedOut(ClientState state) => switch (state) {
        Closed(:final error) => _userMayChange || error is TokenRefused,
        Connecting(:final error) => _userMayChange && error != null,
        Connected() => false,
      };

  /// A refused client keeps its rooms, because [reconnect] returns to them.
  void _stopIfClosed(Membership room) {
    if (state case Closed(:final error)) {
      _connection.disposed ? room.close(error) : room.lose(error);
    }
  }

  void _route(Json frame) {
    for (final MapEntry(key: type, :value) in frame.entries) {
      if (value is Json) _rooms[value['room']]?.receive(type, value);
    }
  }
}

/// Opens rooms without waiting. This is an extension, so that classes that
/// implement [BarrageClient] need not have it.
extension RoomHandles on BarrageClient {
  /// Like [join], but returns at once. A refused join is a `LostEvent`, and the
  /// client keeps trying until the handle is left.
  ///
  /// The handles of a room share one join, which has the [recent] and the
  /// [deliverRate] of the first. Later ones begin with up to [recent] of the
  /// messages that the client has received.
  RoomHandle room(String name,
      {int recent = 0, int? deliverRate, bool reactions = false}) {
    RangeError.checkValueInInterval(recent, 0, maxRecent, 'recent');
    RangeError.checkNotNegative(deliverRate ?? 0, 'deliverRate');
    if (utf8.encode(name).length > maxRoomName) {
      throw BarrageException(
          ErrorCode.badRoom, 'a room name has at most $maxRoomName bytes');
    }

    final membership = _rooms[name] ??= Membership(
      name,
      _connection,
      _ignored,
      recent: recent,
      sampling: deliverRate == null
          ? {'samples': true}
          : {'deliver_rate': deliverRate},
    );
    final events = membership.open(recent: recent, reactions: reactions);
    _stopIfClosed(membership);
    membership.join();
    return OpenRoom(membership, events, _outbox, _timeout.inMilliseconds,
        () => _release(membership, events));
  }
}

/// Hides users from the viewer, in all rooms except those that the viewer
/// moderates. The server is not told.
extension ClientIgnoring on BarrageClient {
  /// The ids of the ignored users.
  Set<String> get ignored => _ignored.users;

  /// The changes of [ignored]. Store the list, and remove the lines that are
  /// shown with `shown.removeWhere(room.hides)`. The stream ends with [close].
  Stream<Set<String>> get ignoredChanges => _ignored.changes;

  /// From now on, the messages of [user] cause no `MessageEvent`.
  void ignore(String user) => setIgnored([...ignored, user]);

  /// New messages of [user] arrive again. Earlier ones are in history.
  void unignore(String user) => setIgnored(ignored.difference({user}));

  /// Replaces the list. Call it when a user signs in or out, because the client
  /// never clears the list.
  void setIgnored(Iterable<String> users) => _ignored.replace(users);
}

void _checkUrl(Uri url, String name, List<String> schemes) {
  if (url.host.isEmpty || !schemes.contains(url.scheme)) {
    final starts = schemes.map((scheme) => '$scheme://HOST').join(' or ');
    throw ArgumentError.value('$url', name, 'must begin with $starts');
  }
}

/// For example, https://chat.example.com becomes wss://chat.example.com/v1/ws.
Uri _socketUrl(Uri url) => url.replace(
    scheme: url.scheme.replaceFirst('http', 'ws'),
    path: url.pathSegments.isEmpty ? '/v1/ws' : null);
