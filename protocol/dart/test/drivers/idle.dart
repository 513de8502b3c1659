/// A silent client in the background, for the Go test with a real NAT. Its
/// arguments are an endpoint and a token. It keeps printing its heartbeat
/// interval in milliseconds, and how often it has connected.
library;

import 'dart:async';
import 'dart:io';

// ignore: avoid_relative_lib_imports, because it runs without `dart pub get`
import '../../lib/barrage.dart';

void main(List<String> args) {
  final client = BarrageClient(
    endpoints: [Uri.parse(args[0])],
    token: () async => args[1],
    network: NetworkType.cellular,
  )..foreground = false;
  var connections = 0;
  client.states
      .where((state) => state is Connected)
      .listen((_) => connections++);
  Timer.periodic(const Duration(milliseconds: 250), (_) {
    stdout.writeln('${client.heartbeatInterval.inMilliseconds} $connections');
  });
}
