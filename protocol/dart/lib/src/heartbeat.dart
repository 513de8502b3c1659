import 'dart:math';

import 'clock.dart';
import 'json.dart';
import 'probe.dart';
import 'session.dart';

/// Answers heartbeats, detects a dead connection, and reports how it ended
/// (protocol sections 8.1 and 8.2).
class Heartbeat {
  Heartbeat(this._probe);

  final Probe _probe;
  final _watchdog = Alarm();
  Session? _session;
  Json _policy = {};
  Json? _lost;
  var _lostAt = 0;
  var _background = false;

  /// When the watchdog's unanswered ping times out.
  int? _pingDeadline;

  /// Whether the app's life cycle may explain the current silence.
  var _disturbed = false;

  bool get background => _background;
  int get interval => _policy.integer('interval_ms');
  int get _timeout => _policy.integer('timeout_ms');
  bool get _adaptive => _policy.integer('watchdog_ms') > 0;

  /// The value of `connect.heartbeat`.
  Json hello() => {
        'trials': true,
        'background': _background,
        if (_policy['memory'] case final memory?) 'memory': memory,
        if (_lost case final lost?)
          'lost': {...lost, 'away_ms': now() - _lostAt},
      };

  /// Watches a new session, whose `connect` had [saidBackground].
  void attach(Session session, {required bool saidBackground}) {
    _probe.cancel();
    _session = session;
    _lost = null;
    _policy = {};
    _update(session, session.hello.object('heartbeat') ?? {});
    if (saidBackground != _background) _sendMode();
  }

  /// Stops watching the session, which has ended.
  void detach(Session session) {
    _session = null;
    _watchdog.cancel();
    _probe.cancel();
    _lostAt = now();
    _lost = _adaptive && !_disturbed ? _lossOf(session) : null;
  }

  void receive(Session session, Json frame) {
    if (frame.object('heartbeat') case final beat?) {
      // After the watchdog's time, it was the app that was late.
      final measured = _adaptive &&
          !_disturbed &&
          session.silence <= _policy.integer('watchdog_ms');
      session.send('heartbeat_ack', {
        'seq': beat.integer('seq'),
        if (measured) 'late_ms': max(0, session.silence - interval)
      });
    }
    final pinged = _pingDeadline != null;
    _pingDeadline = null;
    _disturbed = false;
    if (frame.object('heartbeat') ?? frame.object('heartbeat_policy')
        case final policy?) {
      _update(session, policy);
    } else if (pinged) {
      _arm(session);
    }
  }

  set background(bool value) {
    if (value == _background) return;
    _background = value;
    _disturbed = true;
    _lost = null;
    _probe.cancel();
    _sendMode();
  }

  void forgetNetwork() {
    _lost = null;
    _policy.remove('memory');
  }

  // The reply also shows whether the connection has survived a suspension.
  void _sendMode() => _adaptive
      ? _session?.send('heartbeat_mode', {'background': _background})
      : _session?.send('ping', {});

  void _update(Session session, Json policy) {
    for (final key in policy.keys.where(const {
      'interval_ms',
      'timeout_ms',
      'watchdog_ms',
      'cut_ms'
    }.contains)) {
      checked<int>(policy[key], key); // timers read these later
    }
    _policy.addAll(policy);
    _arm(session);
    final trial = policy.integer('trial_ms');
    if (trial > 0) {
      _probe.start(session, trial, _policy.integer('cut_ms', trial));
    }
  }

  int _due(Session session) => _adaptive
      ? session.activeAt + _policy.integer('watchdog_ms')
      : session.receivedAt + interval + 2 * _timeout;

  void _arm(Session session) {
    if (interval == 0) return _watchdog.cancel();
    _watchdog.set(_due(session) - now(), () {
      if (now() < _due(session)) return _arm(session);
      if (!_adaptive) return session.drop('no heartbeat');
      _disturbed |= overslept(_due(session));
      _pingDeadline = now() + _timeout;
      session.send('ping', {});
      _watchdog.set(_timeout, () => session.drop('no answer to a ping'));
    });
  }

  Json? _lossOf(Session session) {
    Json loss(String how, int silence) =>
        {'how': how, 'interval_ms': silence, 'server': _policy['server'] ?? ''};

    if (_pingDeadline case final deadline?) {
      if (overslept(deadline)) return null;
      if (session.broke) return loss('reset', interval);
      return now() >= deadline ? loss('silent', interval) : null;
    }
    // The system closes the sockets of background apps, which looks like a cut.
    if (!session.broke || _background || overslept(_due(session))) return null;
    final silence = now() - session.activeAt;
    if (silence < _policy.integer('cut_ms', interval ~/ 2)) return null;
    return loss('closed', min(silence, interval));
  }
}
