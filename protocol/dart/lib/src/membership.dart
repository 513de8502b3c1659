import 'dart:async';
import 'dart:math';

import 'client_state.dart';
import 'clock.dart';
import 'codes.dart';
import 'connection.dart';
import 'errors.dart';
import 'event_queue.dart';
import 'events.dart';
import 'handles.dart';
import 'ignored.dart';
import 'json.dart';
import 'reader.dart';
import 'room_state.dart';
import 'session.dart';
import 'viewer.dart';

/// How often a join is retried after `future`: the edge may only be behind.
const _futureRetries = 6;

/// Keeps the client in one room, across sessions, bans and users.
class Membership {
  Membership(this.name, this._connection, this._ignored,
      {required this.recent, required this.sampling});

  final String name;
  final Connection _connection;
  final IgnoreList _ignored;
  final int recent;
  final Json sampling;
  late final handles = Handles(_isHidden);
  late var reader = Reader(_emit);
  var viewer = Viewer();
  final _retry = Alarm();

  /// The outcome of the next join, if a handle waits for it.
  Completer<void>? _outcome;

  /// The session that has been sent a join, and the one that has accepted it.
  Session? _asked, _joined;
  var _watchesReactions = false;
  var _failures = 0;
  var _futures = 0;
  var _closed = false;

  /// Whether [signedOut] has emptied the app's list since the last join.
  var _isSignedOut = false;

  /// Why the user is out of the room.
  BarrageException? refusal;

  /// The current session, if it is in the room.
  Session? get session => _joined == _connection.session ? _joined : null;

  /// Why there is no connection, as the end of an error message.
  String get cause => _connection.cause;

  /// Whether the messages of [sender] are hidden, because the user ignores them.
  bool hides(String sender) =>
      _ignored.hides(sender, viewer.user, reader.state.role);

  /// Adds a handle. Its events begin with what the others already know.
  EventQueue open({required int recent, required bool reactions}) {
    if (reactions && !_watchesReactions) {
      _watchesReactions = true;
      if (session case final session?) _watch(session, 0);
    }

    return handles.add([
      if (reader.seq != null) ...[
        StateEvent(reader.state),
        PresenceEvent(reader.members)
      ],
      if (reader.reactions.isNotEmpty) ReactionsEvent(reader.reactions),
      if (refusal case final error?) LostEvent(error),
    ], recent);
  }

  /// Joins now, and completes when the room is joined or the join is refused.
  Future<void> wait() async {
    if (_connection.state case Closed(:final error)) throw error;
    if (session != null) return;

    final outcome = _outcome ??= Completer();
    join();
    return outcome.future;
  }

  /// Continues on a new session, which may have another user.
  void connected(Session session) {
    // For a read-only user, the reply to the join decides.
    if (_isNewUser(session) && !viewer.readOnly) _reset();
    join();
  }

  /// Conceals what the user has seen, because somebody else may have the device
  /// now. It is kept in case the user returns.
  void signedOut() {
    if (viewer.user == null || _isSignedOut) return;
    _isSignedOut = true;

    reader.forgetRules();
    handles.conceal();
  }

  /// Joins on [attempt] or the current session, unless that is done or under way.
  void join([Session? attempt]) {
    final session = attempt ?? _connection.session;
    if (session == null || session == _asked || _closed) return;
    _retry.cancel();
    _asked = session;
    final since = reader.seq;
    session.send(
      'join',
      {
        'room': name,
        ...sampling,
        if (since == null)
          'recent': recent
        else ...{'epoch': reader.epoch, 'since': since}
      },
      onReply: (frame) {
        // An older edge refuses to leave a room while the join is pending.
        if (_closed && !session.isLeaving(name)) session.leave(name);
        if (session != _asked) return;
        _accepted(session, checked(frame['joined'], 'joined'),
            resumed: since != null);
      },
      onError: (error) {
        if (session == _asked && !session.ended) _refused(session, error);
      },
    );
  }

  void receive(String type, Json push) {
    final session = this.session;
    if (session == null) return;
    switch (type) {
      case 'batch':
        reader.batch(push);
      case 'gap':
        reader.gap(push);
      case 'room':
        if (push.object('rights') case final rights?) viewer.sawRights(rights);
        reader.rules(push);
      case 'presence':
        reader.presence(push);
      case 'reactions':
        reader.totals(push);
      case 'denied':
        _emit(DeniedEvent(push.string('key'), push.string('reason')));
      case 'sanction':
        _sanctioned(session, Sanction.fromJson(push));
    }
    _revealIfCaughtUp();
  }

  void close(BarrageException error) {
    handles.close();
    if (_closed) return;
    _closed = true;
    refusal = error;
    // Without a session, the join may have been sent on an attempt.
    if (_connection.session == null || _asked == _connection.session) {
      _asked?.leave(name);
    }
    _asked = _joined = null;
    _retry.cancel();
    _settle(error);
  }

  /// The user is out of the room. Only [join] tries again.
  void lose(BarrageException error) {
    _asked = _joined = null;
    _retry.cancel();
    if (refusal == null) _emit(LostEvent(error));
    refusal = error;
    _settle(error);
  }

  bool _isHidden(RoomEvent event) =>
      event is MessageEvent && hides(event.message.sender);

  void _emit(RoomEvent event) {
    if (event is MessageEvent) viewer.sawMessage(event.message);
    handles.emit(event);
  }

  /// Any of the missed messages may retract a kept one, so those return only
  /// after the last of them.
  void _revealIfCaughtUp() {
    if (reader.isCaughtUp) handles.reveal();
  }

  void _settle([BarrageException? error]) {
    error == null ? _outcome?.complete() : _outcome?.completeError(error);
    _outcome = null;
  }

  bool _isNewUser(Session session) =>
      viewer.user != null && viewer.user != session.user;

  /// Forgets the position, and all that the previous user has seen.
  void _reset() {
    reader = Reader(_emit);
    viewer = Viewer();
    _futures = 0;
    _emit(ResetEvent(userChanged: true));
  }

  void _accepted(Session session, Json reply, {required bool resumed}) {
    final rights = reply.object('rights');
    if (_isNewUser(session) && !viewer.mayPassTo(rights)) _reset();

    // The join has named the previous user's position, so start again.
    if (resumed && reader.seq == null) {
      session.leave(name);
      _asked = null;
      return join();
    }

    // The app reads history again after a reset, so it would get the kept
    // messages twice. Those are for a user who cannot read history.
    final readsHistory =
        rights?.list<String>('can').contains('history') ?? true;
    if (_isSignedOut && resumed && readsHistory) _emit(ResetEvent());
    _isSignedOut = false;

    viewer
      ..user = session.user
      ..sawRights(rights);

    reader.joined(reply);
    _revealIfCaughtUp();

    _joined = session;
    _failures = _futures = 0;
    refusal = null;
    if (_watchesReactions) _watch(session, 0);
    _settle();
  }

  void _watch(Session session, int failures) =>
      session.send('watch_reactions', {'room': name}, onError: (_) {
        if (session != this.session) return;
        _retry.set(backoff(between(500, 1000), 300000, failures),
            () => _watch(session, failures + 1));
      });

  void _sanctioned(Session session, Sanction sanction) {
    _emit(SanctionEvent(sanction));
    if (sanction.action != 'ban') return;
    final message = 'removed from $name: ${sanction.reason}';
    _refused(
        session,
        sanction.byRights && sanction.until == null
            ? BarrageException(ErrorCode.forbidden, message)
            : BarrageException(ErrorCode.banned, message, sanction: sanction));
  }

  void _refused(Session session, BarrageException error) {
    _asked = _joined = null;
    if (error.code == ErrorCode.future && ++_futures > _futureRetries) {
      reader.seq = null;
      _emit(ResetEvent());
    }

    // `already_joined`: an older edge has not finished a join that was given up.
    const passing = {ErrorCode.future, ErrorCode.alreadyJoined};
    if (error.temporary || passing.contains(error.code)) {
      final wait =
          error.retryAfter?.inMilliseconds ?? backoff(200, 2000, _failures++);
      return _retry.set(wait + between(0, 500), join);
    }

    if (_isNewUser(session)) _reset();
    lose(error);

    // No push announces that a ban was lifted.
    var wait = backoff(1000, 15000, _failures++) * between(80, 100) ~/ 100;
    final left = (error.sanction?.until?.millisecondsSinceEpoch ?? 0) -
        session.serverTime;
    if (left > 0) wait = min(wait, left + between(0, 250));
    _retry.set(wait, join);
  }
}
