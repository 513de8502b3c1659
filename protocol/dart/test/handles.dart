import 'package:barrage/barrage.dart';

import 'expect.dart';
import 'player.dart';
import 'vectors.dart';

/// Describes the events that a room has for a new listener.
List<String> _listen(Player p, Room room) {
  final seen = <String>[];
  room.events.listen((event) => seen.add(switch (event) {
        MessageEvent(:final message) => '${message.seq}',
        _ => '${event.runtimeType}',
      }));
  p.time.settle();
  return seen;
}

/// Several pages open one room.
final Tests holderTests = {
  'a room is left with its last handle': scenario((p) {
    p.script('{"play":"lobby"}');
    final second = p.start(() => p.app.client.join('lobby', recent: 1))();
    final seen = _listen(p, second as Room);

    // Leaving twice must not count twice.
    p.script('''
{"app":"leave","room":"lobby"}
{"app":"leave","room":"lobby"}
{"server":{"batch":{"room":"lobby","messages":[{"seq":43}]}}}
{"wait":1000}''');
    expect(seen, '[StateEvent, PresenceEvent, 42, 43]');
    final late = p.start(() => p.app.rooms['lobby']!.publish('late'))();
    expect((late as BarrageException).code, ErrorCode.notJoined);

    second.leave();
    p.script('{"client":{"leave":{"room":"lobby"}}}');
  }),
  'handles share a pending join, and each can give it up': scenario((p) {
    final first = p.app.client.room('r');
    final givenUp = p.start(first.join);
    final second = p.start(() => p.app.client.join('r'));
    p.script('{"play":"connect"}\n{"client":{"join":{"room":"r"}}}');

    first.leave();
    p.script('{"reply":{"joined":{"epoch":"a"}}}\n{"wait":1000}');

    expect((givenUp() as BarrageException).code, ErrorCode.notJoined);
    expect(second() is Room, true);
  }),
  'join throws a refusal, and does not try again': scenario((p) {
    final joined = p.start(() => p.app.client.join('r'));
    p.script('''
{"play":"connect"}
{"client":{"join":{}}}
{"reply":{"error":{"code":121,"name":"forbidden"}}}
{"wait":60000}''');
    expect((joined() as BarrageException).code, ErrorCode.forbidden);
  }),
  'a later handle gets no retracted message': scenario((p) {
    p.script('''
{"play":"lobby"}
{"server":{"batch":{"room":"lobby","messages":[{"seq":43,"retracts":42}]}}}''');
    expect(_listen(p, p.app.client.room('lobby', recent: 50)),
        '[StateEvent, PresenceEvent, 41, RetractionEvent]');
  }),
  for (final (change, frame) in [
    ('demoted', '{"room":{"room":"lobby","rights":{"role":"member"}}}'),
    ('signed out', '{"close":{"code":4301,"name":"unauthenticated"}}'),
  ])
    'a later handle gets no shadowed message once a moderator is $change':
        scenario((p) {
      p.script('''
{"play":"lobby"}
{"server":{"room":{"room":"lobby","rights":{"role":"moderator"}}}}
{"server":{"batch":{"room":"lobby","messages":[{"seq":43,"shadow":true}]}}}
{"server":$frame}''');

      final seen = _listen(p, p.app.client.room('lobby', recent: 50));
      expect(
          seen.where((event) => !event.endsWith('Event')).toList(), '[41, 42]');
    }),
  "no handle gets the previous user's messages": scenario((p) {
    p.script('''
{"play":"lobby"}
{"server":{"batch":{"room":"lobby","messages":[{"seq":43,"shadow":true}]}}}''');
    expect((p.app.events.last as MessageEvent).message.shadow, true);
    final notListening = p.app.client.room('lobby', recent: 50);

    p.script(
        '{"app":"reconnect"}\n{"play":"again","connected":{"user":"bob"}}');

    expect(_listen(p, notListening), '[ResetEvent]');
    expect(_listen(p, p.app.client.room('lobby', recent: 50)), '[]');
  }),
};
