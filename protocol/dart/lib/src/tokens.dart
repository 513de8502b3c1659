import 'dart:async';
import 'dart:math';

import 'clock.dart';
import 'codes.dart';
import 'errors.dart';
import 'json.dart';
import 'session.dart';

/// Returns a new token, usually from the application's back end.
typedef TokenCallback = FutureOr<String> Function();

const _callbackTimeout = Duration(seconds: 15);

/// Caches the token, and refreshes it before it expires.
class Tokens {
  Tokens(this._callback, this._onRefreshed);

  final TokenCallback? _callback;
  final void Function() _onRefreshed;
  final _alarm = Alarm();
  Future<String>? _token;
  Session? _session;

  Future<String> get current => _token ??= _fetch();

  void forget() => _token = null;

  /// Keeps the token of [session] fresh. Null stops that.
  void attach(Session? session) {
    _session = session;
    _alarm.cancel();
    if (session != null) _schedule(session, session.hello);
  }

  Future<String> _fetch() async {
    try {
      return await Future.sync(_callback ?? () => '').timeout(_callbackTimeout);
    } on Object catch (error) {
      throw BarrageException(
          ErrorCode.tokenFailed, 'the token callback failed: $error');
    }
  }

  void _schedule(Session session, Json reply) {
    final expires = reply.integer('expires_ms');
    if (expires == 0 || _callback == null) return;
    final left = expires - session.serverTime;
    _alarm.set(
        max(500, left * between(65, 80) ~/ 100), () => _refresh(session, 0));
  }

  // If all attempts fail, the edge closes the connection, and the next attempt
  // to connect reports the cause.
  Future<void> _refresh(Session session, int failures) async {
    void retry(BarrageException _) {
      if (session != _session) return;
      _alarm.set(backoff(between(1000, 2000), 30000, failures),
          () => _refresh(session, failures + 1));
    }

    try {
      final token = await _fetch();
      session.send('refresh', {'token': token}, onError: retry,
          onReply: (frame) {
        if (session != _session) return;
        _token = Future.value(token);
        _schedule(session, checked(frame['refreshed'], 'refreshed'));
        _onRefreshed();
      });
    } on BarrageException catch (error) {
      retry(error);
    }
  }
}
