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

/// Gets a token for each connection, and refreshes it before it expires.
class Tokens {
  Tokens(this._callback,
      {required this.onRefreshed,
      required this.onOtherUser,
      required this.onRefused});

  final TokenCallback? _callback;
  final void Function() onRefreshed;

  /// A refresh has brought a token that may be another user's, which needs a
  /// new connection. If that is refused too, `retry` refreshes again later.
  final void Function(void Function() retry) onOtherUser;
  final void Function(TokenRefused) onRefused;
  final _alarm = Alarm();

  /// That token, until the next attempt takes it or the session ends.
  String? _unused;
  Session? _session;

  /// Returns the token for an attempt to connect.
  Future<String> take() async {
    final token = _unused;
    _unused = null;
    return token ?? await fetch();
  }

  /// Keeps the token of [session] fresh. Null stops that.
  void attach(Session? session) {
    _session = session;
    _unused = null;
    _alarm.cancel();
    if (session != null) _schedule(session, session.hello);
  }

  Future<String> fetch() async {
    try {
      return await Future.sync(_callback ?? () => '').timeout(_callbackTimeout);
    } on TokenRefused {
      rethrow;
    } on Object catch (error) {
      throw BarrageException(
          ErrorCode.tokenFailed, 'the token callback failed: $error');
    }
  }

  void _schedule(Session session, Json reply) {
    final expires = reply.integer('expires_ms');
    if (expires == 0 || _callback == null) return;

    // The time is random, so that a crowd does not ask for tokens all at once.
    final left = expires - session.serverTime;
    _alarm.set(max(500, between(left * 65 ~/ 100, left * 80 ~/ 100)),
        () => _refresh(session, 0));
  }

  // If all attempts fail, the edge closes the connection, and the next attempt
  // to connect reports the cause.
  Future<void> _refresh(Session session, int failures) async {
    void failed(BarrageException error) {
      if (session != _session) return;
      if (error is TokenRefused) return onRefused(error);
      _alarm.set(backoff(between(1000, 2000), 30000, failures),
          () => _refresh(session, failures + 1));
    }

    try {
      final token = await fetch();
      session.send('refresh', {'token': token}, onReply: (frame) {
        if (session != _session) return;
        _schedule(session, checked(frame['refreshed'], 'refreshed'));
        onRefreshed();
      }, onError: (error) {
        // An older edge does not say whether the token has another user.
        final mayBeOtherUser = error is OtherUser ||
            (error.code == ErrorCode.tokenInvalid &&
                session.lacks('other_user') != null);
        if (!mayBeOtherUser || session != _session) return failed(error);
        _unused = token;
        onOtherUser(() => failed(error));
      });
    } on BarrageException catch (error) {
      failed(error);
    }
  }
}
