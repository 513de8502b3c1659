import 'dart:convert';
import 'dart:io';

import 'package:barrage/src/json.dart';

import 'expect.dart';
import 'player.dart';
import 'virtual_time.dart';

/// The optional features of docs/reference/client-authors.md that this SDK
/// does not have.
const _lacks = {'staying_out', 'keeping_position', 'old_rights'};

final _folder = protocolFolder.resolve('testdata/behaviour/');
final _parts = _read(File.fromUri(_folder.resolve('parts.jsonl')), 'part');

/// The behaviour vectors that all SDKs share.
Tests vectorTests() {
  final Tests tests = {
    for (final file in Directory.fromUri(_folder).listSync().whereType<File>())
      if (file.path.endsWith('.jsonl'))
        for (final MapEntry(key: name, value: lines)
            in _read(file, 'test').entries)
          if (!lines.first.list<String>('needs').any(_lacks.contains))
            name: scenario(
                (p) => p.playAll([
                      ...lines.skip(1),
                      {'wait': 0}
                    ]),
                head: lines.first),
  };
  print('${tests.length} shared vectors');
  return tests;
}

/// A test in virtual time. It also checks that closing leaves no timer.
void Function() scenario(void Function(Player) body, {Json head = const {}}) =>
    () {
      final time = VirtualTime();
      time.run(() {
        final player = Player(head, time);
        body(player);
        player.app.client.close();
        time.pass(0);
        if (time.pendingTimers > 0) fail('a timer is left after close');
      });
    };

extension Scripts on Player {
  /// Plays lines in the format of the vectors.
  void script(String text) => playAll(_parse(text));

  void playAll(Iterable<Json> lines) {
    for (final line in lines.expand(_unfold)) {
      try {
        play(line);
      } on StateError catch (error) {
        fail('${jsonEncode(line)}: ${error.message}');
      }
    }
  }

  /// Returns a function that gives the result or the error of [call] so far.
  Object? Function() start(Future<Object?> Function() call) {
    Object? result = 'pending';
    Future.sync(call).then((value) => result = value,
        onError: (Object error) => result = error);
    time.settle();
    return () => result;
  }
}

Iterable<Json> _parse(String text) =>
    text.trim().split('\n').map((line) => jsonDecode(line) as Json);

Map<String, List<Json>> _read(File file, String heading) {
  final groups = <String, List<Json>>{};
  for (final line in _parse(file.readAsStringSync())) {
    if (line[heading] case final String name) groups[name] = [];
    groups.values.lastOrNull?.add(line);
  }
  return groups;
}

List<Json> _unfold(Json line) => line['play'] == null
    ? [line]
    : [
        for (final (i, each)
            in _parts[line['play']]!.skip(1).expand(_unfold).indexed)
          {
            ...each,
            if (i == 0 && line['within'] != null) 'within': line['within'],
            if (each case {'reply': {'connected': final Json connected}})
              'reply': {
                'connected': {...connected, ...?line.object('connected')}
              },
          },
      ];
