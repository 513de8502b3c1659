import 'dart:io';

import 'package:barrage/barrage.dart';

import 'expect.dart';

/// Compares with the JavaScript SDK's tables, which are generated from Go's.
final Tests tableTests = {
  'error codes match the server': () {
    final want = _find('js/src/codes.ts', r'(?<=\d: ")\w+');
    expect(ErrorCode.values.take(ErrorCode.unreachable.index).join(' '),
        want.join(' '));
  },
  'limits match the server': () {
    Set<String> limits(String path) => {
          for (final line in _find(path, r'const \w+ = .*;'))
            line.replaceAll('_', '')
        };
    final ours = limits('dart/lib/src/limits.dart');
    expect(ours.isNotEmpty, true);
    expect(ours.difference(limits('js/src/limits.ts')), '{}');
  },
};

Set<String> _find(String path, String pattern) {
  final text = File.fromUri(protocolFolder.resolve(path)).readAsStringSync();
  return {for (final match in RegExp(pattern).allMatches(text)) match[0]!};
}
