import 'package:barrage/barrage.dart';
import 'package:barrage/src/clock.dart';

import 'expect.dart';
import 'player.dart';
import 'vectors.dart';

void Function() _adaptive(void Function(Player) body) =>
    scenario(head: {'pings': 'named'}, (p) {
      p.script(
          '{"play":"lobby","connected":{"heartbeat":{"interval_ms":100000,"timeout_ms":10000,"watchdog_ms":110000,"cut_ms":22500,"memory":{"state":7}}}}');
      body(p);
    });

const _lock = '''
{"app":"background","on":true}
{"client":{"heartbeat_mode":{"background":true}}}
{"reply":{"heartbeat_policy":{"interval_ms":100000}}}''';

const _noReport = '''
{"dial":true,"within":[0,11000]}
{"client":{"connect":{"heartbeat":{"lost":null,"memory":{"state":7}}}}}''';

const _probe = '''
{"server":{"heartbeat_policy":{"trial_ms":50000}}}
{"dial":true}
{"client":{"connect":{"heartbeat":{"trial_ms":50000}}}}
{"reply":{"connected":{}}}''';

final Tests lifeCycleTests = {
  'a socket that closes in a locked phone is not reported': _adaptive(
      (p) => p.script('$_lock\n{"wait":30000}\n{"cut":true}\n$_noReport')),
  'a cut during a suspension is not reported': _adaptive((p) {
    p.time.suspend(300000);
    p.script('{"cut":true}\n$_noReport');
  }),
  'a ping that fails after a suspension is not reported': _adaptive((p) {
    p.time.suspend(300000);
    p.script('{"client":{"ping":{}}}\n$_noReport');
  }),
  'a heartbeat that waited for the app is not late': _adaptive((p) {
    p.time.suspend(300000);
    p.script(
        '{"server":{"heartbeat":{"seq":1}}}\n{"client":{"heartbeat_ack":{"seq":1,"late_ms":null}}}');
  }),
  'unlocking replaces a dead connection without a report': _adaptive((p) {
    p.script(_lock);
    p.time.suspend(60000);
    p.app.client.foreground = true;
    p.script(_noReport);
  }),
  'a change of network drops the memory and the report': _adaptive((p) {
    p.script('{"wait":60000}\n{"cut":true}');
    p.app.client.networkChanged(NetworkType.cellular);
    p.script(
        '{"dial":true}\n{"client":{"connect":{"network":"cellular","heartbeat":{"lost":null,"memory":null}}}}');
  }),
  'a suspended probe is not reported': _adaptive((p) {
    p.script(_probe);
    p.time.suspend(90000);
    p.script('{"closes":true}\n{"wait":5000}');
  }),
  'a probe that is cut reports its silence': _adaptive((p) => p.script('''
$_probe
{"wait":30000}
{"cut":true}
{"client":{"heartbeat_trial":{"silence_ms":30000,"outlived":null}},"on":1,"within":[0,1000]}''')),
  'the backoff grows although each refusal has a short hint': _adaptive((p) {
    const refusal =
        '{"server":{"close":{"code":4200,"name":"token_expired","reconnect":{"wait_max_ms":500}}}}';
    final began = now();
    for (var i = 0; i < 20; i++) {
      p.script('$refusal\n{"dial":true,"within":[0,30010]}');
      p.script('{"client":{"connect":{}}}');
    }
    expect(now() - began > 20000, true);
  }),
  'the foreground ends a backoff': _adaptive((p) => p.script('''
$_lock
{"down":true}
{"cut":true}
{"wait":600000}
{"down":false}
{"app":"background","on":false}
{"dial":true,"within":[0,200]}''')),
  'closing during a move closes both connections': _adaptive((p) {
    p.script(
        '{"app":"publish","room":"lobby","text":"a"}\n{"server":{"reconnect":{}}}\n{"play":"resumed"}');
    p.app.client.close();
    p.script(
        '{"closes":true,"on":1}\n{"closes":true,"on":2}\n{"sees":"refused","code":"closed","outcome":"unknown"}');
  }),
  'sleep still counts after the wall clock was set back': () {
    final clock = SleepClock();
    expect(clock.read(awake: 10, wall: 10), 10);
    expect(clock.read(awake: 20, wall: 20 - 3600000), 20);
    expect(clock.read(awake: 30, wall: 300030 - 3600000), 300030);
  },
  'rounding does not add up to sleep': () {
    final clock = SleepClock();
    for (var i = 0; i < 100; i++) {
      clock.read(awake: i, wall: i - i % 2);
    }
    expect(clock.read(awake: 100, wall: 100), 100);
  },
};
