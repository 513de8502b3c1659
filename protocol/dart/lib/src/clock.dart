// Inside this package, times and durations are milliseconds, as on the wire.
import 'dart:async';
import 'dart:math';

final _random = Random();
final _awake = Stopwatch()..start();
final _started = DateTime.now();
final _clock = SleepClock();

/// A time that never goes back and, unlike a [Stopwatch], includes the
/// device's sleep. Tests replace it through the zone value `#barrageClock`.
int now() {
  if (Zone.current[#barrageClock] case final int Function() clock) {
    return clock();
  }
  return _clock.read(
      awake: _awake.elapsedMilliseconds,
      wall: DateTime.now().difference(_started).inMilliseconds);
}

/// Adds the forward jumps of the wall clock to a clock that stops during sleep.
class SleepClock {
  /// Smaller differences between the clocks are rounding or drift.
  static const _minJump = 100;

  var _offset = 0;
  var _slept = 0;

  int read({required int awake, required int wall}) {
    final jump = wall - awake - _offset;
    if (jump.abs() >= _minJump) {
      _offset += jump;
      _slept += max(0, jump);
    }
    return awake + _slept;
  }
}

/// Whether [due] is so long ago that the app must have been suspended.
bool overslept(int due) => now() - due > 2000;

/// A random number from [low] to [high].
int between(int low, int high) =>
    low + (_random.nextDouble() * max(0, high - low)).round();

/// Doubles [base] for each failure, up to [limit].
int backoff(int base, int limit, int failures) =>
    min(limit, base << min(failures, 20));

/// A timer that can be set again.
class Alarm {
  Timer? _timer;

  bool get isSet => _timer?.isActive ?? false;

  void set(int delay, void Function() action) {
    cancel();
    _timer = Timer(Duration(milliseconds: max(0, delay)), action);
  }

  void cancel() => _timer?.cancel();
}
