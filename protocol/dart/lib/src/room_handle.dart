import 'dart:async';
import 'dart:convert';

import 'clock.dart';
import 'codes.dart';
import 'errors.dart';
import 'events.dart';
import 'json.dart';
import 'limits.dart';
import 'membership.dart';
import 'message.dart';
import 'outbox.dart';
import 'room.dart';
import 'room_state.dart';

/// Turns the application's calls on a [Room] into commands.
class JoinedRoom implements Room {
  JoinedRoom(this._membership, this._outbox, this._timeout, this._onLeave);

  final Membership _membership;
  final Outbox _outbox;
  final int _timeout;
  final void Function() _onLeave;

  @override
  String get name => _membership.name;
  @override
  Stream<RoomEvent> get events => _membership.events.stream;
  @override
  RoomState get state => _membership.reader.state;
  @override
  int get members => _membership.reader.members;
  @override
  Map<String, int> get reactions => _membership.reader.reactions;

  @override
  Future<Published> publish(String text,
          {String kind = '',
          List<int>? data,
          String? key,
          String? traceparent}) =>
      _outbox.add({
        'room': name,
        'key': key ?? randomKey(),
        'text': text,
        if (kind.isNotEmpty) 'kind': kind,
        if (data != null) 'data': base64Encode(data),
        if (traceparent != null) 'traceparent': traceparent,
      }, _membership.refusal);

  @override
  Future<HistoryPage> history(
      {int? from, int limit = 50, bool forward = false}) async {
    RangeError.checkValueInInterval(limit, 1, maxHistory, 'limit');
    if (from != null && from < 1) throw RangeError.range(from, 1, null, 'from');
    final body = {
      'limit': limit,
      'reverse': !forward,
      if (from != null) ...{'from': from, 'epoch': _membership.reader.epoch}
    };
    final deadline = now() + _timeout;
    for (var failures = 0;; failures++) {
      try {
        return await _request(
            'history',
            body,
            deadline - now(),
            (frame) =>
                HistoryPage.fromJson(checked(frame['messages'], 'messages')));
      } on BarrageException catch (error) {
        final wait = error.retryAfter?.inMilliseconds ??
            backoff(between(100, 200), 2000, failures);
        if (!error.temporary || now() + wait >= deadline) rethrow;
        await Future<void>.delayed(Duration(milliseconds: wait));
      }
    }
  }

  @override
  Future<void> react(String kind, {int count = 1}) async {
    RangeError.checkValueInInterval(count, 1, maxReactionCount, 'count');
    RangeError.checkValueInInterval(kind.length, 1, maxKind, 'kind.length');
    await _request('react', {'kind': kind, 'count': count}, _timeout, (_) {});
  }

  @override
  void leave() => _onLeave();

  Future<T> _request<T>(
      String command, Json body, int timeout, T Function(Json) parse) {
    final session = _membership.session;
    if (session == null) {
      throw _membership.refusal ??
          BarrageException(ErrorCode.unreachable,
              '$command needs a connection; try again later');
    }
    final result = Completer<T>();
    session.send(command, {'room': name, ...body},
        onReply: (frame) => result.complete(parse(frame)),
        onError: result.completeError);
    return result.future.timeout(Duration(milliseconds: timeout),
        onTimeout: () => throw BarrageException(
            ErrorCode.timeout, 'no reply to $command in time'));
  }
}
