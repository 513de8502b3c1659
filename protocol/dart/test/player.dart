import 'dart:convert';

import 'package:barrage/barrage.dart';
import 'package:barrage/src/json.dart';

import 'app.dart';
import 'expect.dart';
import 'fake_socket.dart';
import 'virtual_time.dart';

/// Something that the client did. Steps of one [kind] are matched in order.
typedef Step = ({String kind, Json value, FakeSocket? socket, int at});

const _startTime = 1790000000000;
const _optional = {'sees presence', 'sees rules', 'sees sanction'};

/// Plays the lines that testdata/behaviour/README.md describes.
class Player {
  Player(this._head, this.time) {
    var tokens = 0;
    final urls = _head['endpoints'] == null
        ? ['ws://a/v1/ws']
        : _head.list<String>('endpoints');
    final client = BarrageClient(
      endpoints: urls.map(Uri.parse).toList(),
      token: () => switch (tokenError) {
        final error? => throw error,
        null => 'token-${++tokens}',
      },
      timeout: Duration(milliseconds: _head.integer('timeout', 30000)),
      openSocket: _dial,
    );
    app = App(client,
        (what, value) => _record(_seen(what), {'sees': what, ...value}));
  }

  final Json _head;
  final VirtualTime time;
  late final App app;
  final sockets = <FakeSocket>[];

  /// The steps that no line has named yet.
  final steps = <Step>[];
  final _commands = <Object?, Step>{};
  final _names = <String, Object?>{};

  /// The sockets whose `connect` was answered with `connected`.
  final _welcomed = <FakeSocket>{};
  var _down = false;

  /// The attempts to connect while the server is down.
  var _attempts = 0;
  Exception? tokenError;

  void play(Json line) {
    FakeSocket socket() => sockets[line.integer('on', sockets.length) - 1];
    switch (line) {
      case {'app': _}:
        app.act(line);
      case {'dial': _}:
        _expectDial(line);
      case {'client': final Json want}:
        final meanwhile = line.object('meanwhile');
        _commands[null] = _commands[line['as']] = _take(line, want.keys.single,
            {...want, if (line['early'] case final bool early) 'early': early},
            socket: socket(),
            otherwise:
                meanwhile == null ? null : (step) => reply(step, meanwhile));
      case {'reply': final Json frame}:
        reply(_commands[line['to']]!, frame, line);
      case {'server': final Json frame}:
        _push(socket(), frame, line);
        if (frame.containsKey('close')) socket().cut();
      case {'cut': _}:
        socket().cut();
      case {'down': final bool down}:
        final attempts = line['attempts'];
        if (attempts != null && !_matches(_attempts, attempts)) {
          fail('the client made $_attempts attempts');
        }
        _down = down;
        _attempts = 0;
      case {'closes': _}:
        _take(line, 'closes', {}, socket: socket());
      case {'sees': final String what}:
        _take(line, _seen(what), {...line}..remove('within'),
            otherwise: _optional.contains(_seen(what)) ? (_) {} : null);
      case {'shows': final List<Object?> seqs}:
        _expectScreen(line, seqs);
      case {'wait': final int duration}:
        time.pass(duration);
        final extra = steps
            .where((step) => !_optional.contains(step.kind) && !_isEarly(step));
        if (extra.isNotEmpty) fail('unexpected ${extra.first}');
      default:
        fail('unknown line');
    }
    time.settle();
  }

  void reply(Step command, Json frame, [Json line = const {}]) {
    if (frame.containsKey('connected')) _welcomed.add(command.socket!);
    _push(command.socket!, {'id': command.value['id'], ...frame}, line);
  }

  void _push(FakeSocket socket, Json frame, Json line) {
    final frames = [frame, if (line.object('and') case final push?) push];
    socket.incoming.add(frames
        .map(_withTimes)
        .map(jsonEncode)
        .join(line.string('separator', '\n')));
  }

  void _expectScreen(Json line, List<Object?> seqs) {
    final shown = app.screens[line['room']]!;
    final got = shown.map((message) => message.seq).toList();
    if ('$got' != '$seqs') fail('the app shows $got');

    final epoch = line['epoch'];
    if (epoch != null && shown.any((message) => message.epoch != epoch)) {
      fail('the app shows a message of another epoch');
    }
  }

  /// An edge does not look at a join until it has accepted the connection.
  bool _isEarly(Step step) =>
      step.kind == 'join' && !_welcomed.contains(step.socket);

  String _seen(String what) => what == 'gap' ? 'sees message' : 'sees $what';

  void _record(String kind, Json value, [FakeSocket? socket]) =>
      steps.add((kind: kind, value: value, socket: socket, at: time.now));

  FakeSocket _dial(Uri url) {
    final socket =
        FakeSocket(_onFrame, (socket) => _record('closes', {}, socket));
    if (_down) _attempts++;
    _down ? socket.refuse() : _record('dial', {'url': '$url'}, socket);
    return socket;
  }

  void _onFrame(FakeSocket socket, Json frame) {
    final kind = frame.keys.singleWhere((key) => key != 'id');
    if (kind == 'join') frame['early'] = !_welcomed.contains(socket);
    if (kind != 'ping' || _head['pings'] == 'named') {
      return _record(kind, frame, socket);
    }
    if (_head['pings'] == null) {
      socket.push({'id': frame['id'], 'pong': <String, Object?>{}});
    }
  }

  void _expectDial(Json line) {
    void welcomeAndBreak(Step dial) {
      dial.socket!.accept();
      reply(_take({}, 'connect', {}, socket: dial.socket),
          line.object('meanwhile')!);
      dial.socket!.cut();
      steps.removeWhere(
          (step) => step.kind == 'join' && step.socket == dial.socket);
    }

    final socket = _take(
            line, 'dial', {if (line['dial'] != true) 'url': line['dial']},
            otherwise: line['meanwhile'] == null ? null : welcomeAndBreak)
        .socket!;
    if (line.flag('refused')) return socket.refuse();
    sockets.add(socket..accept());
  }

  Step _take(Json line, String kind, Json want,
      {FakeSocket? socket, void Function(Step)? otherwise}) {
    final [low, high] =
        line['within'] == null ? [0, 100] : line.list<int>('within');
    final start = time.now;
    bool wanted(Step step) =>
        step.kind == kind &&
        (line.flag('early') || !_isEarly(step)) &&
        (socket == null || step.socket == socket);
    while (time.pass(start + high - time.now, until: () => steps.any(wanted))) {
      final step = steps.removeAt(steps.indexWhere(wanted));
      if (_matches(step.value, want)) {
        if (low > 0 && step.at - start < low) {
          fail('too early, after ${step.at - start} ms');
        }
        return step;
      }
      if (otherwise == null) fail('got ${step.value}');
      otherwise(step);
    }
    fail('did not happen; other steps: ${steps.map((step) => step.kind)}');
  }

  bool _matches(Object? got, Object? want) => switch (want) {
        null || false => const [null, 0, '', false].contains(got),
        Json() => got is Json &&
            want.entries.every((e) => _matches(got[e.key], e.value)),
        [final int low, final int high] =>
          got is int? && low <= (got ?? 0) && (got ?? 0) <= high,
        List<Object?>() => want.contains(got),
        String() when want.startsWith(r'$') => got is String &&
            _names.putIfAbsent(want, () => got) == got &&
            _names.values.where((v) => v == got).length == 1,
        _ => got == want,
      };

  Object? _withTimes(Object? value) => switch (value) {
        Json() => value.map((key, v) => MapEntry(key, _withTimes(v))),
        String() when value.startsWith('+') =>
          _startTime + time.now + int.parse(value),
        _ => value,
      };
}
