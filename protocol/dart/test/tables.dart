import 'dart:io';

import 'package:barrage/barrage.dart';

import 'expect.dart';

/// Compares with the JavaScript SDK's tables, which are generated from Go's.
final Tests tableTests = {
  // A new case would break apps' switches, so later codes are `unknown`.
  'the server has all error codes': () {
    final ours = {
      for (final code in ErrorCode.values.take(ErrorCode.unreachable.index))
        '$code'
    };
    expect(ours.difference(_find('js/src/codes.ts', r'(?<=\d: ")\w+')), '{}');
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
