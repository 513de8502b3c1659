import 'dart:async';
import 'dart:io';

typedef Tests = Map<String, FutureOr<void> Function()>;

/// The repository's folder `protocol`.
final protocolFolder = Platform.script.resolve('../../');

Never fail(String message) => throw StateError(message);

/// Compares two values as text.
void expect(Object? got, Object? want) {
  if ('$got' != '$want') fail('got $got, want $want');
}
