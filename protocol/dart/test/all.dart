// Runs all tests, or those whose names contain the argument:
//
//     dart run test/all.dart [NAME]
import 'dart:io';

import 'api.dart';
import 'discovery.dart';
import 'expect.dart';
import 'handles.dart';
import 'ignoring.dart';
import 'life_cycle.dart';
import 'tables.dart';
import 'vectors.dart';

Future<void> main(List<String> args) async {
  exitCode = 1; // also if a test never completes
  final Tests tests = {
    ...vectorTests(),
    ...apiTests,
    ...holderTests,
    ...ignoringTests,
    ...lifeCycleTests,
    ...discoveryTests,
    ...tableTests
  };
  tests.removeWhere((name, _) => !name.contains(args.join(' ')));
  var failed = 0;
  for (final MapEntry(key: name, value: test) in tests.entries) {
    try {
      await test();
    } on Object catch (error, stack) {
      failed++;
      print('FAIL $name\n  $error');
      if (args.isNotEmpty) print(stack);
    }
  }
  print('${tests.length - failed} passed, $failed failed');
  exit(failed == 0 && tests.isNotEmpty ? 0 : 1);
}
