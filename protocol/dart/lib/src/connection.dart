import 'dart:async';

import 'client_state.dart';
import 'clock.dart';
import 'codes.dart';
import 'dialer.dart';
import 'endpoints.dart';
import 'errors.dart';
import 'heartbeat.dart';
import 'json.dart';
import 'probe.dart';
import 'session.dart';
import 'socket.dart';
import 'stall.dart';
import 'tokens.dart';

const _stableAfter = 10000;
const _retireTimeout = 5000;
const _maxWakeDelay = 200;
const _noCoreStatus = 4103;

/// Keeps one current session, and replaces it when it ends, stalls or is asked
/// to move.
class Connection {
  Connection(this._endpoints, this._opener, this._tokenCallback,
      {required this.onState, required this.onFrame, required this.joinAll});

  final Endpoints _endpoints;
  final SocketOpener _opener;
  final TokenCallback? _tokenCallback;
  final void Function(ClientState) onState;
  final void Function(Json) onFrame;

  /// Sends the missing joins: on the session, or behind an attempt's `connect`.
  final void Function([Session?]) joinAll;
  late final Tokens _tokens = Tokens(_tokenCallback,
      onRefreshed: joinAll, onOtherUser: _tryToken, onRefused: close);
  late final heartbeat = Heartbeat(Probe(_opener, _tokens));
  late final Dialer _dialer = Dialer(_endpoints, _tokens, _open, _report);
  late final StallDetector _stall =
      StallDetector(_onStall, () => heartbeat.background);

  Session? session;

  /// The previous session, while it waits for its last replies.
  Session? _retiring;
  ClientState state = Connecting();
  NetworkType network = NetworkType.other;
  var _resume = '';
  var _stalled = false;
  var _mustMove = false;

  /// Set while the token of a refresh is the only reason to move.
  void Function()? _retryRefresh;

  /// Whether one of this client's own attempts may have replaced [session].
  var _contested = false;

  /// The end of a wait that the server has asked for.
  var _notBefore = 0;

  /// Why there is no connection, as the end of an error message.
  String get cause => switch (state) {
        Connecting(:final error?) => ': ${error.message}',
        _ => '',
      };

  /// Skips the backoff, if there is no session.
  void wake() {
    if (session != null || state is Closed) return;
    final hinted = _notBefore - now();
    _dialer
      ..failures = 0
      ..start(hinted > 0 ? hinted : between(0, _maxWakeDelay));
  }

  /// Whether the application has closed the client, which is final.
  bool get disposed => switch (state) {
        Closed(:final error) => error.code == ErrorCode.closed,
        _ => false,
      };

  /// Replaces the session and all attempts, or starts again after a refusal.
  void restart() {
    if (disposed) return;
    _dialer.stop();
    _detach()?.drop();
    _retiring?.drop();
    _setState(Connecting());
    _dialer
      ..failures = 0
      ..start(_notBefore - now());
  }

  void close(BarrageException error) {
    if (disposed) return;
    _dialer.close();
    final last = _detach();
    _setState(Closed(error));
    last?.drop();
    _retiring?.drop();
  }

  void _setState(ClientState next) => onState(state = next);

  void _report(BarrageException error) {
    if (error is TokenRefused) return close(error);
    if (session == null) _setState(Connecting(error));
  }

  /// Opens another session after [delay], and uses this one until then.
  void _move(int delay) {
    if (!_mustMove) _dialer.start(delay);
    _mustMove = true;
  }

  void _tryToken(void Function() retry) {
    if (!_mustMove) _retryRefresh = retry;
    _move(0);
  }

  Session _open(Uri endpoint, String token) {
    final attempt = Session(endpoint, onFrame: _onFrame, onEnd: _onEnd);
    var saidBackground = false;
    Json connect() {
      _contested = true;
      saidBackground = heartbeat.background;
      return {
        'token': token,
        'resume': _resume,
        'if_cut_off': session == null ? 'accept' : 'refuse',
        'heartbeat': heartbeat.hello(),
        if (network != NetworkType.other && network != NetworkType.none)
          'network': network.name,
      };
    }

    // Early joins save a round trip. An attempt that competes with another
    // attempt or with a session waits instead: it may not be needed, and the
    // positions may still advance.
    void onOpened() {
      if (session == null && _dialer.attempts.length == 1) joinAll(attempt);
    }

    // The dialer must know the attempt before it can fail.
    scheduleMicrotask(() {
      if (!attempt.ended) {
        attempt.open(_opener, connect, () => _adopt(attempt, saidBackground),
            onOpened: onOpened);
      }
    });
    return attempt;
  }

  void _adopt(Session next, bool saidBackground) {
    final hello = next.hello;
    final connected = Connected(
        next.endpoint, hello.string('region'), hello.string('edge'), next.user);
    _resume = hello.string('resume');
    _endpoints.learn(next.endpoint, hello.list('endpoints'));
    _contested = _dialer.attempts.length > 1;
    _dialer.succeeded(next, connected.region);
    final timeout = _stalled ? 0 : _retireTimeout;
    _retiring?.drop();
    _retiring = _detach()?..retire(timeout);
    session = next;
    next.onSend = (command) {
      if (next == session && command != 'ping' && next.awaitsReply) {
        _stall.sent(next);
      }
    };
    _tokens.attach(next);
    heartbeat.attach(next, saidBackground: saidBackground);
    _setState(connected);
  }

  Session? _detach() {
    final old = session;
    if (old == null) return null;
    session = null;
    _stalled = _mustMove = false;
    _retryRefresh = null;
    if (now() - old.startedAt >= _stableAfter) _dialer.failures = 0;
    _dialer.resetSearch();
    _stall.stop();
    _tokens.attach(null);
    heartbeat.detach(old);
    return old;
  }

  void _onFrame(Session from, Json frame) {
    if (from != session) return;
    if (_stalled && !_mustMove) _dialer.stop();
    _stalled = false;
    _stall.received(from, batch: frame['batch'] != null);
    heartbeat.receive(from, frame);
    if (frame.parse('reconnect', Redirect.fromJson) case final redirect?) {
      _endpoints
        ..tryLast(from.endpoint)
        ..prefer(redirect.endpoints);
      _retryRefresh = null;
      _move(redirect.delay ?? 0);
    }
    onFrame(frame);
  }

  void _onStall(Session stalled) {
    if (_stalled) return;
    _stalled = true;
    _endpoints
      ..prefer(stalled.hello.list('endpoints'))
      ..tryLast(stalled.endpoint);
    _dialer.start();
  }

  void _onEnd(Session ended, BarrageException error) {
    final wasCurrent = ended == session;
    if (!wasCurrent && !_dialer.attempts.remove(ended)) return;
    if (wasCurrent) _detach();
    final range = error.status ~/ 100;
    final replacedItself = error.code == ErrorCode.replaced && _contested;
    if (range == 43 && session == null && !replacedItself) return close(error);

    // The token of a refresh was refused again, but the old one still holds.
    if (_retryRefresh case final retry? when range >= 42) {
      _retryRefresh = null;
      _mustMove = false;
      retry();
      if (!_stalled) return _dialer.stop();
    }

    final onlyNeedsToken = range == 42;
    final brokeOnce = wasCurrent && ended.broke && _dialer.failures == 0;
    if (!onlyNeedsToken && !brokeOnce) {
      _endpoints.tryLast(ended.endpoint);
    }
    if (session != null && !_dialer.active) return; // a failback has failed
    if (session != null && error.status == _noCoreStatus) _dialer.slowSearch();
    _endpoints.prefer(ended.redirect?.endpoints ?? []);
    _notBefore = now() + (ended.redirect?.delay ?? 0);
    _dialer.retry(delay: ended.redirect?.delay, isMoving: session != null);
    _report(error);
  }
}
