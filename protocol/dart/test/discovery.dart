import 'dart:async';
import 'dart:io';

import 'package:barrage/barrage.dart';

import 'expect.dart';
import 'fake_socket.dart';

final Tests discoveryTests = {
  'discovery is repeated after a bad response, and when all edges fail':
      () async {
    final responses = [
      '<html>',
      '{"endpoints":["tcp://a:1","ws://a/v1/ws"]}',
      '{"endpoints":["ws://b/v1/ws"]}'
    ];
    final server = await HttpServer.bind(InternetAddress.loopbackIPv4, 0);
    server.listen((request) => request.response
      ..write(responses.removeAt(0))
      ..close());
    final dials = StreamController<Uri>();
    final client = BarrageClient(
      discover: Uri.parse('http://127.0.0.1:${server.port}/v1/endpoints'),
      openSocket: (url) {
        dials.add(url);
        return FakeSocket((_, __) {}, (_) {})..refuse();
      },
    );
    try {
      expect('${await client.states.first}'.contains('discovery at'), true);
      final tried = await dials.stream
          .distinct()
          .take(2)
          .toList()
          .timeout(const Duration(seconds: 30));
      expect(tried, '[ws://a/v1/ws, ws://b/v1/ws]');
    } finally {
      await client.close();
      await server.close(force: true);
    }
  },
  'a configured endpoint is tried while discovery is silent': () async {
    final server = await HttpServer.bind(InternetAddress.loopbackIPv4, 0);
    final dials = StreamController<String>.broadcast();
    final firstDial = dials.stream.first;
    // Only the head start runs out, and not the request's timeout.
    final zone = Zone.current.fork(
        specification: ZoneSpecification(
            createTimer: (_, parent, zone, delay, action) => parent.createTimer(
                zone,
                delay.inSeconds < 5 ? delay ~/ 20 : delay * 100,
                action)));
    final client = zone.run(() => BarrageClient(
          endpoints: [Uri.parse('ws://a/v1/ws')],
          discover: Uri.parse('http://127.0.0.1:${server.port}'),
          openSocket: (url) {
            dials.add(url.host);
            return FakeSocket((_, __) {}, (_) {})..refuse();
          },
        ));

    try {
      expect(await firstDial.timeout(const Duration(seconds: 30)), 'a');

      // The late answer still counts.
      final discovered = dials.stream.firstWhere((host) => host != 'a');
      server.listen((request) => request.response
        ..write('{"endpoints":["ws://b/v1/ws"]}')
        ..close());
      expect(await discovered.timeout(const Duration(seconds: 30)), 'b');
    } finally {
      await client.close();
      await server.close(force: true);
    }
  },
  'a discovery URL that dart:io rejects is reported': () async {
    final state = Completer<ClientState>();
    final client = runZonedGuarded(
        () => BarrageClient(discover: Uri.parse('http://127.0.0.1:80800')),
        state.completeError)!;
    client.states.take(1).listen((first) {
      if (!state.isCompleted) state.complete(first);
    });
    expect(
        '${await state.future.whenComplete(client.close)}'
            .contains('discovery at'),
        true);
  },
  'closing ends every discovery request': () async {
    final server = await ServerSocket.bind(InternetAddress.loopbackIPv4, 0);
    final requests = StreamIterator(server);
    // Without timeouts, only the client can end the requests.
    final zone = Zone.current.fork(
        specification: ZoneSpecification(
            createTimer: (_, parent, zone, delay, action) =>
                parent.createTimer(zone, delay * 1000, action)));
    final client = zone.run(() =>
        BarrageClient(discover: Uri.parse('http://127.0.0.1:${server.port}')));
    await requests.moveNext();
    final firstEnded = requests.current.drain<void>();
    client.networkChanged(NetworkType.wifi);
    await requests.moveNext();
    await client.close();
    await requests.cancel();
    await firstEnded.timeout(const Duration(seconds: 10));
  },
};
