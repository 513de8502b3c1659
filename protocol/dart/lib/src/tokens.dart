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

/// How an edge's refusal of `refresh` begins if the token has another user.
const _otherUser = 'the new token is for another user';

/// Gets a token for each connection, and refreshes it before it expires.
class Tokens {
  Tokens(this._callback,
      {required this.onRefreshed,
      required this.onOtherUser,
      required this.onRefused});

  final TokenCallback? _callback;
  final void Function() onRefreshed;

  /// A refresh has brought another user's token, which needs a new connection.
  final void Function() onOtherUser;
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
        final isOtherUser = error.code == ErrorCode.tokenInvalid &&
            error.message.startsWith(_otherUser);
        if (!isOtherUser || session != _session) return failed(error);
        _unused = token;
        onOtherUser();
      });
    } on BarrageException catch (error) {
      failed(error);
    }
  }
}
