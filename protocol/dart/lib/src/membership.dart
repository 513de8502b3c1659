import 'dart:async';
import 'dart:math';

import 'clock.dart';
import 'codes.dart';
import 'connection.dart';
import 'errors.dart';
import 'event_queue.dart';
import 'events.dart';
import 'json.dart';
import 'reader.dart';
import 'room_state.dart';
import 'session.dart';

/// How often a join is retried after `future`: the edge may only be behind.
const _futureRetries = 6;

/// Keeps the client in one room, across sessions and bans.
class Membership {
  Membership(this.name, this._connection,
      {required this.recent,
      required this.sampling,
      required this.watchReactions});

  final String name;
  final Connection _connection;
  final int recent;
  final Json sampling;
  final bool watchReactions;
  final events = EventQueue();
  late final reader = Reader(events.add);
  final firstJoin = Completer<void>();
  final _retry = Alarm();

  /// The session that has been sent a join, and the one that has accepted it.
  Session? _asked, _joined;
  var _failures = 0;
  var _futures = 0;
  var _closed = false;

  /// Why the user is out of the room.
  BarrageException? refusal;

  /// The current session, if it is in the room.
  Session? get session => _joined == _connection.session ? _joined : null;

  /// Joins on [attempt] or the current session, unless that is done or under way.
  void join([Session? attempt]) {
    final session = attempt ?? _connection.session;
    if (session == null || session == _asked) return;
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
        if (session != _asked) return;
        reader.joined(checked(frame['joined'], 'joined'));
        _joined = session;
        _failures = _futures = 0;
        refusal = null;
        if (watchReactions) _watch(session, 0);
        if (!firstJoin.isCompleted) firstJoin.complete();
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
        reader.rules(push);
      case 'presence':
        reader.presence(push);
      case 'reactions':
        reader.totals(push);
      case 'denied':
        events.add(DeniedEvent(push.string('key'), push.string('reason')));
      case 'sanction':
        _sanctioned(session, Sanction.fromJson(push));
    }
  }

  void close(BarrageException error) {
    if (_closed) return;
    _closed = true;
    refusal = error;
    // Without a session, the join may have been sent on an attempt.
    if (_connection.session == null || _asked == _connection.session) {
      _asked?.send('leave', {'room': name});
    }
    _asked = _joined = null;
    _retry.cancel();
    events.close();
    if (!firstJoin.isCompleted) firstJoin.completeError(error);
  }

  void _watch(Session session, int failures) =>
      session.send('watch_reactions', {'room': name}, onError: (_) {
        if (session != this.session) return;
        _retry.set(backoff(between(500, 1000), 300000, failures),
            () => _watch(session, failures + 1));
      });

  void _sanctioned(Session session, Sanction sanction) {
    events.add(SanctionEvent(sanction));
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
      events.add(ResetEvent());
    }
    if (error.temporary || error.code == ErrorCode.future) {
      final wait =
          error.retryAfter?.inMilliseconds ?? backoff(200, 2000, _failures++);
      return _retry.set(wait + between(0, 500), join);
    }
    if (!firstJoin.isCompleted) return close(error);
    if (refusal == null) events.add(LostEvent(error));
    refusal = error;
    // No push announces that a ban was lifted.
    var wait = backoff(1000, 15000, _failures++) * between(80, 100) ~/ 100;
    final left = (error.sanction?.until?.millisecondsSinceEpoch ?? 0) -
        session.serverTime;
    if (left > 0) wait = min(wait, left + between(0, 250));
    _retry.set(wait, join);
  }
}
