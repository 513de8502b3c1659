import 'dart:async';
import 'dart:convert';

import 'clock.dart';
import 'codes.dart';
import 'errors.dart';
import 'event_queue.dart';
import 'events.dart';
import 'json.dart';
import 'limits.dart';
import 'membership.dart';
import 'message.dart';
import 'outbox.dart';
import 'room.dart';
import 'room_state.dart';

/// One caller's share of a room, such as a page's. It can be used, and left,
/// before the room is joined. Until then, [state] allows nothing.
abstract final class RoomHandle implements Room {
  /// Completes when the user is in the room, at once if that is so already.
  ///
  /// Throws a [BarrageException] if the join is refused or times out, or if the
  /// handle is left. The client keeps trying until the handle is left.
  Future<void> join();
}

// Apps may implement [Room] in their tests, so it cannot get more members. The
// extensions below work only with the rooms of a real client.
OpenRoom _open(Room room) => room is OpenRoom
    ? room
    : throw UnsupportedError('this call needs a room of a BarrageClient');

/// Replies to messages.
extension RoomReplies on Room {
  /// Like [publish], as the answer to the message [seq]. No text is copied.
  ///
  /// [epoch] is that message's, by default the room's at the time of the call.
  /// If the room has another one by then, it fails with `epochChanged`.
  Future<Published> reply(int seq, String text,
      {String? epoch,
      String kind = '',
      List<int>? data,
      String? key,
      String? traceparent}) {
    if (seq < 1) throw RangeError.range(seq, 1, null, 'seq');
    return _open(this).publish(text,
        kind: kind,
        data: data,
        key: key,
        traceparent: traceparent,
        replyTo: seq,
        replyEpoch: epoch ?? _open(this)._membership.reader.epoch);
  }
}

/// Reports messages to the moderators.
extension RoomReports on Room {
  /// Puts the message [seq] into the moderators' review queue. It needs `report`
  /// in [RoomState.can], and waits for a connection.
  ///
  /// [epoch] is that message's, by default the room's at the time of the call.
  /// If the room has another one by then, it fails with `epochChanged`.
  Future<void> report(int seq, {String reason = '', String? epoch}) {
    if (seq < 1) throw RangeError.range(seq, 1, null, 'seq');
    return _open(this)._report(seq, reason, epoch);
  }
}

/// Applies the client's list of ignored users to a room.
extension RoomIgnoring on Room {
  /// Whether [message] must not be shown: its sender is ignored, and the user is
  /// neither that sender nor a moderator here.
  ///
  /// The answer may change with the client's `ignoredChanges`, and with a
  /// [StateEvent]. Then call `shown.removeWhere(room.hides)`.
  bool hides(Message message) => _open(this)._membership.hides(message.sender);
}

/// Calls that only moderators may make.
extension RoomModeration on Room {
  /// Like [history], with only the messages of [user]. Continue from
  /// [HistoryPage.nextFrom] while there are more, even after an empty page.
  Future<HistoryPage> historyOf(String user, {int? from, int limit = 50}) {
    if (user.isEmpty) throw ArgumentError.value(user, 'user', 'is empty');
    return _open(this).history(from: from, limit: limit, user: user);
  }
}

/// Turns the application's calls on a [Room] into commands.
final class OpenRoom implements RoomHandle {
  OpenRoom(this._membership, this._events, this._outbox, this._timeout,
      this._onLeave);

  final Membership _membership;
  final EventQueue _events;
  final Outbox _outbox;
  final int _timeout;
  final void Function() _onLeave;
  final _left = Completer<void>();

  BarrageException? get _refusal => _left.isCompleted
      ? BarrageException(ErrorCode.notJoined, '$name was left; join it again')
      : _membership.refusal;

  @override
  String get name => _membership.name;
  @override
  Stream<RoomEvent> get events => _events.stream;
  @override
  RoomState get state => _membership.reader.state;
  @override
  int get members => _membership.reader.members;
  @override
  Map<String, int> get reactions => _membership.reader.reactions;

  @override
  Future<void> join() async {
    if (!_left.isCompleted) {
      await Future.any([_membership.wait(), _left.future]).timeout(
          Duration(milliseconds: _timeout),
          onTimeout: () => throw BarrageException(ErrorCode.timeout,
              'could not join $name in time${_membership.cause}'));
    }
    if (_left.isCompleted) throw _refusal!;
  }

  @override
  Future<Published> publish(String text,
          {String kind = '',
          List<int>? data,
          String? key,
          String? traceparent,
          int? replyTo,
          String replyEpoch = ''}) =>
      _outbox.add({
        'room': name,
        'key': key ?? randomKey(),
        'text': text,
        if (kind.isNotEmpty) 'kind': kind,
        if (data != null) 'data': base64Encode(data),
        if (traceparent != null) 'traceparent': traceparent,
        if (replyTo != null) 'reply_to': replyTo,
        if (replyEpoch.isNotEmpty) 'reply_epoch': replyEpoch,
      }, _refusal);

  @override
  Future<HistoryPage> history(
      {int? from, int limit = 50, bool forward = false, String? user}) async {
    RangeError.checkValueInInterval(limit, 1, maxHistory, 'limit');
    if (from != null && from < 1) throw RangeError.range(from, 1, null, 'from');
    final body = {
      'limit': limit,
      'reverse': !forward,
      if (user != null) 'user': user,
      if (from != null) ...{'from': from, 'epoch': _membership.reader.epoch}
    };
    return _retry((timeout) => _request('history', body, timeout, _readPage),
        (error) => error.temporary);
  }

  @override
  Future<void> react(String kind, {int count = 1}) async {
    RangeError.checkValueInInterval(count, 1, maxReactionCount, 'count');
    RangeError.checkValueInInterval(kind.length, 1, maxKind, 'kind.length');
    await _request('react', {'kind': kind, 'count': count}, _timeout, (_) {});
  }

  @override
  void leave() {
    if (_left.isCompleted) return;
    _left.complete();
    _onLeave();
  }

  /// A second copy of a report adds nothing, so it is sent again if the
  /// connection breaks. It is never sent in another user's name.
  Future<void> _report(int seq, String reason, String? epoch) {
    epoch ??= _membership.reader.epoch;
    final body = {
      'action': 'report',
      'seq': seq,
      if (epoch.isNotEmpty) 'epoch': epoch,
      if (reason.isNotEmpty) 'reason': reason,
    };

    final author = _outbox.author;
    return _retry((timeout) {
      final session = _membership.session;
      if (session != null && session.user != author.user) {
        throw BarrageException(
            ErrorCode.userChanged, 'the user has changed before the report');
      }
      return _request('moderate', body, timeout, (_) {});
    }, (error) => error.code == ErrorCode.unreachable);
  }

  /// Repeats [attempt], with the time that is left, while its errors allow it.
  Future<T> _retry<T>(Future<T> Function(int timeout) attempt,
      bool Function(BarrageException) mayRetry) async {
    final deadline = now() + _timeout;
    for (var failures = 0;; failures++) {
      try {
        return await attempt(deadline - now());
      } on BarrageException catch (error) {
        final wait = error.retryAfter?.inMilliseconds ??
            backoff(between(100, 200), 2000, failures);
        if (!mayRetry(error) || now() + wait >= deadline) rethrow;
        await Future<void>.delayed(Duration(milliseconds: wait));
      }
    }
  }

  HistoryPage _readPage(Json frame) {
    final json = checked<Json>(frame['messages'], 'messages');
    final entries = json.list<Json>('messages').map(_unlessIgnored).toList();
    final page = HistoryPage.fromJson({...json, 'messages': entries});
    page.messages.forEach(_membership.viewer.sawMessage);
    return page;
  }

  /// Returns a tombstone for a hidden message. A retraction stays, because it
  /// still applies.
  Json _unlessIgnored(Json entry) {
    final isHidden = _membership.hides(entry.string('sender')) &&
        Message.fromJson(entry, '').visible;
    if (!isHidden) return entry;

    return {
      for (final field in ['seq', 'time_ms', 'sender']) field: entry[field],
      'gone': 'ignored',
    };
  }

  Future<T> _request<T>(
      String command, Json body, int timeout, T Function(Json) parse) {
    final session = _membership.session;
    if (session == null || _left.isCompleted) {
      throw _refusal ??
          BarrageException(ErrorCode.unreachable,
              '$command needs a connection; try again later');
    }
    if (body.containsKey('user')) {
      if (session.lacks('history_user') case final error?) throw error;
    }

    final result = Completer<T>();
    session.send(command, {'room': name, ...body},
        onError: result.completeError, onReply: (frame) {
      // A session that is being replaced may still answer for the previous user.
      if (session.user == _membership.viewer.user) {
        return result.complete(parse(frame));
      }
      result.completeError(BarrageException(
          ErrorCode.unreachable, 'the user has changed during $command'));
    });
    return result.future.timeout(Duration(milliseconds: timeout),
        onTimeout: () => throw BarrageException(
            ErrorCode.timeout, 'no reply to $command in time'));
  }
}
