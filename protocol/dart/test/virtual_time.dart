import 'dart:async';
import 'dart:collection';

/// Runs timers and microtasks under the control of a synchronous test.
class VirtualTime {
  var now = 0;
  final _timers = <_Timer>[];
  final _microtasks = Queue<void Function()>();

  int get pendingTimers => _timers.length;

  void run(void Function() body) => runZoned(
        body,
        zoneValues: {#barrageClock: () => now},
        zoneSpecification: ZoneSpecification(
          scheduleMicrotask: (_, __, ___, task) => _microtasks.add(task),
          createTimer: (_, __, ___, delay, action) {
            final timer = _Timer(now + delay.inMilliseconds, action, _timers);
            _timers.insert(
                _timers.lastIndexWhere((t) => t.due <= timer.due) + 1, timer);
            return timer;
          },
        ),
      );

  void settle() {
    while (_microtasks.isNotEmpty) {
      _microtasks.removeFirst()();
    }
  }

  /// Lets [duration] pass, but stops and returns true when [until] holds.
  bool pass(int duration, {bool Function()? until}) {
    final end = now + duration;
    while (true) {
      settle();
      if (until?.call() ?? false) return true;
      if (_microtasks.isNotEmpty) continue;
      if (_timers.isEmpty || _timers.first.due > end) break;
      final timer = _timers.removeAt(0);
      if (timer.due > now) now = timer.due;
      timer.action();
    }
    now = end;
    return false;
  }

  /// Lets time pass while no code runs, as in a suspended app.
  void suspend(int duration) => now += duration;
}

class _Timer implements Timer {
  _Timer(this.due, this.action, this._queue);

  final int due;
  final void Function() action;
  final List<_Timer> _queue;

  @override
  bool get isActive => _queue.contains(this);
  @override
  int get tick => 0;
  @override
  void cancel() => _queue.remove(this);
}
