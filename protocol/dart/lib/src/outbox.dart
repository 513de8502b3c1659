import 'dart:async';
import 'dart:convert';
import 'dart:math';

import 'clock.dart';
import 'codes.dart';
import 'connection.dart';
import 'errors.dart';
import 'json.dart';
import 'limits.dart';
import 'message.dart';
import 'session.dart';

/// Bytes of a frame that are reserved for the id, order and timeout.
const _envelope = 99;

/// Errors after which the message may still have been stored.
const _inconclusive = {
  ErrorCode.unreachable,
  ErrorCode.unavailable,
  ErrorCode.timeout,
  ErrorCode.draining
};

/// How many keys of publishes with an unknown outcome are remembered.
const _maxKeysInDoubt = 1000;

final _random = Random.secure();

/// Returns a new idempotency key.
String randomKey() =>
    base64UrlEncode(List.generate(18, (_) => _random.nextInt(256)));

class _Publish {
  _Publish(this.body, this.deadline, this.author);

  final Json body;
  final int deadline;
  final result = Completer<Published>();
  final alarm = Alarm();
  final Author author;
  String? lastError;
  var inFlight = false;
  var maybeStored = false;
}

/// The numbering and the window of one room on one session.
class _Lane {
  final pause = Alarm();
  var order = 0;
  var inFlight = 0;
  var window = maxOutstanding;
  var refusals = 0;

  /// After a temporary error, nothing is sent until all replies are in.
  var draining = false;

  bool get ready => !draining && !pause.isSet && inFlight < window;
}

/// Whoever was signed in when the app made a call.
class Author {
  /// Null until a connection has named the user. It stays so if `reconnect`
  /// comes first.
  String? user;
}

/// Retries publishes under their keys, in order (protocol section 5).
class Outbox {
  Outbox(this._connection, this._timeout);

  final Connection _connection;
  final int _timeout;
  final _pending = <_Publish>{};
  final _lanes = <String, _Lane>{};

  /// The keys of the last publishes that failed with an unknown outcome, oldest
  /// first. The refusal of a retry does not settle that.
  final _keysInDoubt = <String>{};
  Session? _session;
  var _inFlight = 0;
  var _limit = 0;

  /// The author of the calls that are made now.
  var author = Author();

  /// Queues a publish, or fails it with [refusal].
  Future<Published> add(Json body, BarrageException? refusal) {
    final publish = _Publish(body, now() + _timeout, author);
    publish.maybeStored = _keysInDoubt.contains(body.string('key'));
    final size = utf8.encode(jsonEncode(body)).length + _envelope;
    if (size > maxClientFrame) {
      refusal ??= BarrageException(ErrorCode.tooLarge,
          'the message is $size bytes as JSON; the limit is $maxClientFrame');
    } else if (_pending.length >= maxOutstanding) {
      refusal ??= BarrageException(ErrorCode.overloaded,
          '$maxOutstanding publishes are pending; wait for some of them');
    }
    if (refusal != null) {
      _fail(publish, refusal);
    } else {
      _pending.add(publish);
      publish.alarm.set(_timeout, () => _expire(publish));
      _flush();
    }
    return publish.result.future;
  }

  /// Messages that are added from now on belong to whoever connects next.
  /// Earlier ones fail if their user never connected, and so is not known.
  void forgetUser() {
    author = Author();
    final unknown = _pending.where((p) => p.author.user == null);
    for (final publish in unknown.toList()) {
      _fail(
          publish,
          BarrageException(ErrorCode.userChanged,
              'reconnect was called again before the author had connected'));
    }
  }

  /// Continues on a new session. No message is sent in another user's name.
  void connected(Session session, String user) {
    if (author.user != null && author.user != user) author = Author();
    author.user = user;

    _limit = (session.hello.object('limits') ?? {})
        .integer('outstanding', maxOutstanding);
    for (final publish in _pending.toList()) {
      if (publish.author.user == user) continue;
      _fail(
          publish,
          BarrageException(ErrorCode.userChanged,
              '${publish.author.user} wrote the message, but the user is now $user'));
    }
    _flush();
  }

  void close(BarrageException error) {
    _resetLanes();
    for (final publish in _pending.toList()) {
      _fail(publish, error);
    }
  }

  void _resetLanes() {
    for (final lane in _lanes.values) {
      lane.pause.cancel();
    }
    _lanes.clear();
  }

  void _flush() {
    final session = _connection.session;
    if (session == null) return;
    if (session != _session) {
      if (_inFlight > 0) return; // two sessions at once could reorder messages
      _session = session;
      _resetLanes();
    }
    for (final publish in _pending.where((p) => !p.inFlight).toList()) {
      if (_inFlight >= _limit) return;
      final lane = _lanes.putIfAbsent(publish.body.string('room'), _Lane.new);
      if (lane.ready) _send(session, lane, publish);
    }
  }

  void _send(Session session, _Lane lane, _Publish publish) {
    // Timers stop while a device sleeps, but the server still forgets the key.
    final left = publish.deadline - now();
    if (left <= 0) return _expire(publish);
    if (publish.body.containsKey('reply_to')) {
      if (session.lacks('reply_to') case final error?) {
        return _fail(publish, error);
      }
    }

    final order = ++lane.order;
    publish.inFlight = true;
    lane.inFlight++;
    _inFlight++;

    void answered(Published? published, BarrageException? error) {
      publish.inFlight = false;
      lane.inFlight--;
      _inFlight--;
      if (error != null && error.temporary) {
        publish.maybeStored |= _inconclusive.contains(error.code);
        if (session == _connection.session) {
          _rewind(lane, order, publish, error);
        }
      } else {
        lane
          ..window += 1
          ..refusals = 0;
        if (error != null) {
          _fail(publish, error, PublishOutcome.refused);
        } else if (_settle(publish)) {
          publish.result.complete(published);
        }
      }
      if (lane.inFlight == 0) lane.draining = false;
      _flush();
    }

    session.send(
      'publish',
      {...publish.body, 'order': order, 'timeout_ms': left},
      onReply: (frame) => answered(
          Published.fromJson(checked(frame['published'], 'published')), null),
      onError: (error) => answered(null, error),
    );
  }

  void _rewind(
      _Lane lane, int order, _Publish publish, BarrageException error) {
    if (order > lane.order) return; // an earlier publish is the cause
    lane
      ..order = order - 1
      ..window = 1
      ..draining = true;
    publish.lastError = ': ${error.message}';
    final wait =
        error.retryAfter?.inMilliseconds ?? backoff(100, 1000, lane.refusals++);
    if (error.retryAfter != null && now() + wait >= publish.deadline) {
      return _fail(publish, error, PublishOutcome.refused);
    }
    lane.pause.set(wait + between(0, min(wait, 500)), _flush);
  }

  void _expire(_Publish publish) => _fail(
      publish,
      BarrageException(ErrorCode.publishTimeout,
          'not confirmed in $_timeout ms${publish.lastError ?? _connection.cause}'));

  bool _settle(_Publish publish) {
    _pending.remove(publish);
    publish.alarm.cancel();
    return !publish.result.isCompleted;
  }

  void _fail(_Publish publish, BarrageException error,
      [PublishOutcome outcome = PublishOutcome.notSent]) {
    if (!_settle(publish)) return;
    final unknown = publish.inFlight || publish.maybeStored;
    if (unknown) _keysInDoubt.add(publish.body.string('key'));
    if (_keysInDoubt.length > _maxKeysInDoubt) {
      _keysInDoubt.remove(_keysInDoubt.first);
    }

    publish.result.completeError(PublishException(
        error,
        publish.body.string('key'),
        unknown ? PublishOutcome.unknown : outcome));
  }
}
