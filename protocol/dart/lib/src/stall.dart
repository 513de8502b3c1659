import 'dart:math';

import 'clock.dart';
import 'session.dart';

const _replyWait = 2000;
const _busyWindow = 5000;
const _busyStep = 500;
const _minSilence = 1500;
const _maxSilence = 2500;
const _pingBurst = 5;
const _pingInterval = 30000;
const _steadyFlow = 10000;
const _minTimeout = 1000;
const _maxTimeout = 32000;
const _timeoutReset = 120000;
const _longAgo = -_timeoutReset;

/// Notices a silent edge before the heartbeat does, when a reply is missing or
/// a busy room goes quiet (protocol sections 8.3 and 8.4).
class StallDetector {
  StallDetector(this._onStall, this._inBackground);

  final void Function(Session) _onStall;
  final bool Function() _inBackground;
  final _reply = Alarm();
  final _quiet = Alarm();
  final _pong = Alarm();
  var _batches = (_longAgo, _longAgo);
  var _flowSince = 0;
  var _timeouts = 0;
  var _timedOutAt = _longAgo;

  /// From when the token bucket allows a ping.
  var _allowedAt = _longAgo;

  /// Records that a command was sent.
  void sent(Session session) {
    if (!_reply.isSet) _reply.set(_replyWait, () => _checkReply(session));
  }

  /// Records that a frame has arrived.
  void received(Session session, {required bool batch}) {
    _pong.cancel();
    session.awaitsReply ? sent(session) : _reply.cancel();
    final (older, newer) = _batches;
    if (!batch || now() - newer < _busyStep) return;
    _batches = (newer, now());
    if (now() - newer >= _minSilence) _flowSince = now();
    if (now() - _flowSince >= _steadyFlow) _allowedAt = min(_allowedAt, now());
    if (now() - older <= _busyWindow) {
      _checkQuiet(session, between(_minSilence, _maxSilence));
    }
  }

  void stop() {
    _reply.cancel();
    _quiet.cancel();
    _pong.cancel();
  }

  void _checkReply(Session session) {
    if (!session.awaitsReply) return;
    final wait = session.receivedAt + _replyWait - now();
    if (wait > 0) return _reply.set(wait, () => _checkReply(session));
    _ping(session);
  }

  void _checkQuiet(Session session, int silence) {
    final wait = max<int>(session.receivedAt + silence, _allowedAt) - now();
    if (wait > 0) return _quiet.set(wait, () => _checkQuiet(session, silence));
    if (_inBackground()) return;
    _allowedAt =
        max<int>(_allowedAt, now() - (_pingBurst - 1) * _pingInterval) +
            _pingInterval;
    _ping(session);
  }

  void _ping(Session session) {
    if (_pong.isSet) return;
    if (now() - _timedOutAt > _timeoutReset) _timeouts = 0;
    session.send('ping', {});
    _pong.set(backoff(_minTimeout, _maxTimeout, _timeouts), () {
      _timeouts++;
      _timedOutAt = now();
      _onStall(session);
    });
  }
}
