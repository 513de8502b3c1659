import 'dart:math';

import 'events.dart';
import 'json.dart';
import 'message.dart';
import 'room_state.dart';

/// Turns a room's frames into events, and keeps the position to resume from
/// (protocol section 4).
class Reader {
  Reader(this._emit);

  final void Function(RoomEvent) _emit;
  var epoch = '';

  /// The last seq that was processed. Null before the first join.
  int? seq;
  var members = 0;
  Map<String, int> reactions = const {};
  var state = RoomState.fromJson({}, {}, '');
  Json _rights = {};
  var _reactionsEpoch = '';
  var _headAtJoin = 0;

  /// Whether all that the room had at the last join has been processed.
  bool get isCaughtUp => (seq ?? -1) >= _headAtJoin;

  void joined(Json reply) {
    final messages = reply.list<Json>('messages');
    final missed = reply.object('gap');
    epoch = reply.string('epoch');
    _headAtJoin = reply.integer('head');
    if (missed != null) gap(missed);
    if (!reply.flag('recovered')) {
      seq = messages.isNotEmpty
          ? messages.first.integer('seq') - 1
          : (missed ?? {}).integer('last', _headAtJoin);
    }
    rules({
      ...?reply.object('state'),
      'role': reply['role'],
      'rights': reply['rights']
    });
    presence(reply);
    batch(reply);
  }

  void batch(Json batch) {
    final sampled = batch.integer('merged') + batch.integer('dropped') > 0;
    for (final entry in batch.list<Json>('messages')) {
      final message = Message.fromJson(entry, epoch);
      final next = (seq ?? 0) + 1;
      if (message.seq < next) continue;
      if (message.seq > next) {
        if (!sampled) {
          throw FormatException('expected seq $next, got ${message.seq}');
        }
        _emit(GapEvent(epoch, next, message.seq - 1, GapReason.sampled));
      }
      seq = message.seq;
      if (message.visible) {
        _emit(MessageEvent(message, live: message.seq > _headAtJoin));
      } else if (message.retracts != 0 || message.purge.isNotEmpty) {
        _emit(RetractionEvent(message));
      }
    }
  }

  void gap(Json gap) {
    final event = GapEvent(
        gap.string('epoch', epoch),
        gap.integer('first'),
        gap.integer('last'),
        GapReason.values.asNameMap()[gap['reason']] ?? GapReason.unknown);
    if (event.epoch != epoch) _headAtJoin = 0;
    epoch = event.epoch;
    seq = event.last;
    if (!_isCheckable(event.reason)) _emit(ResetEvent());
    _emit(event);
  }

  /// Whether history can tell which of the earlier messages are still valid.
  bool _isCheckable(GapReason reason) => switch (reason) {
        GapReason.sampled => true,
        GapReason.epoch || GapReason.trimmed => false,
        GapReason.slow || GapReason.unknown => state.can.contains('history'),
      };

  void rules(Json push) {
    _rights = push.object('rights') ??
        {..._rights, if (push['role'] case final role?) 'role': role};
    state = RoomState.fromJson(push, _rights, epoch);
    _emit(StateEvent(state));
  }

  void forgetRules() {
    _rights = {};
    state = RoomState.fromJson({}, {}, epoch);
  }

  void presence(Json push) {
    members = push.integer('members');
    _emit(PresenceEvent(members));
  }

  /// Keeps the highest totals of an epoch, because an edge may be behind.
  void totals(Json push) {
    if (push.string('epoch') != _reactionsEpoch) reactions = const {};
    _reactionsEpoch = push.string('epoch');
    reactions = Map.unmodifiable({
      for (final entry in push.list<Json>('totals'))
        entry.string('kind'):
            max(entry.integer('total'), reactions[entry['kind']] ?? 0)
    });
    _emit(ReactionsEvent(reactions));
  }
}
