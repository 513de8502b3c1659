import 'clock.dart';
import 'session.dart';
import 'socket.dart';
import 'tokens.dart';

/// How long the report of a broken probe waits. If a suspension or a change of
/// network broke it, the probe is cancelled in that time.
const _reportDelay = 1000;

/// Tests a long silence on a second connection (protocol section 8.2).
class Probe {
  Probe(this._opener, this._tokens);

  final SocketOpener _opener;
  final Tokens _tokens;
  final _alarm = Alarm();
  Session? _session;

  /// Tests [silence], and reports on [main]. A connection that breaks before
  /// [cut] is not reported.
  void start(Session main, int silence, int cut) {
    if (_session != null) return;
    final wait = silence + (silence ~/ 4).clamp(1000, 10000);
    int? deadline;

    void report(int length, {required bool outlived}) {
      cancel();
      if (deadline case final due? when !overslept(due)) {
        main.send(
            'heartbeat_trial', {'silence_ms': length, 'outlived': outlived});
      }
    }

    final probe = _session = Session(main.endpoint, onFrame: (_, frame) {
      if (frame['heartbeat'] != null) report(silence, outlived: true);
    }, onEnd: (probe, _) {
      final length = (now() - probe.activeAt).clamp(0, silence);
      if (!probe.broke || length < cut) return cancel();
      _alarm.set(_reportDelay, () => report(length, outlived: false));
    });
    _tokens.fetch().then((token) {
      if (probe.ended) return;
      probe.open(
        _opener,
        () => {
          'token': token,
          'heartbeat': {'trial_ms': silence}
        },
        () {
          deadline = now() + wait;
          _alarm.set(wait, () => report(silence, outlived: false));
        },
      );
    }, onError: (Object _) {
      probe.drop();
    });
  }

  void cancel() {
    _alarm.cancel();
    _session?.drop();
    _session = null;
  }
}
