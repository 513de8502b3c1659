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

/// Joins the room r as ada, who may not read history, and gets 41 and 42.
void _joinWithoutHistory(Player p, {String role = 'member'}) => p.script('''
{"app":"join","room":"r","recent":2}
{"play":"connect"}
{"client":{"join":{}}}
{"reply":{"joined":{"epoch":"e","head":42,"rights":{"role":"$role","can":["publish"]},"messages":[{"seq":41},{"seq":42}]}}}''');

void _failReconnect(Player p) => p.script('''
{"app":"reconnect"}
{"closes":true}
{"dial":true,"refused":true}
{"sees":"reset","room":"r"}
{"shows":[],"room":"r"}''');

/// Resumes r as a member. [reply] has more fields of `joined`.
void _resume(Player p, String reply, {String can = 'publish'}) => p.script('''
{"play":"again"}
{"client":{"join":{"room":"r"}}}
{"reply":{"joined":{"epoch":"e","rights":{"role":"member","can":["$can"]},$reply}}}''');

List<int> _shown(Player p) => [for (final m in p.app.screens['r']!) m.seq];

List<String> _seqs(List<String> seen) =>
    seen.where((event) => !event.endsWith('Event')).toList();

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
      expect(_seqs(seen), '[41, 42]');
    }),
  'a user without history gets the messages back after a failed reconnect':
      scenario((p) {
    _joinWithoutHistory(p);
    final short = _listen(p, p.app.client.room('r', recent: 1));
    _failReconnect(p);
    final opened = _listen(p, p.app.client.room('r', recent: 50));
    expect(_seqs(opened), '[]');

    short.clear();
    _resume(p, '"head":43,"recovered":true,"messages":[{"seq":43}]');

    expect(_shown(p), '[41, 42, 43]');
    expect(_seqs(short), '[42, 43]');
    expect(_seqs(opened), '[41, 42, 43]');
  }),
  'a returning user does not keep what was retracted or is for moderators':
      scenario((p) {
    _joinWithoutHistory(p, role: 'moderator');
    p.script(
        '{"server":{"batch":{"room":"r","messages":[{"seq":43,"shadow":true}]}}}');
    _failReconnect(p);
    _resume(
        p, '"head":44,"recovered":true,"messages":[{"seq":44,"retracts":41}]');
    expect(_shown(p), '[42]');
  }),
  'a returning user never sees a message that the reply retracts':
      scenario((p) {
    _joinWithoutHistory(p);
    _failReconnect(p);
    final seen = _listen(p, p.app.client.room('r', recent: 50));
    _resume(
        p, '"head":43,"recovered":true,"messages":[{"seq":43,"retracts":41}]');
    expect(_seqs(seen), '[42]');
  }),
  'kept messages wait for the whole backlog, also over a broken link':
      scenario((p) {
    _joinWithoutHistory(p);
    _failReconnect(p);
    final seen = _listen(p, p.app.client.room('r', recent: 50));

    _resume(p, '"head":44,"recovered":true,"messages":[{"seq":43}]');
    p.script('{"cut":true}');
    _resume(p, '"head":45,"recovered":true,"messages":[{"seq":44}]');
    expect(_seqs(seen), '[]');

    p.script(
        '{"server":{"batch":{"room":"r","messages":[{"seq":45,"retracts":41},{"seq":46}]}}}');
    expect(_seqs(seen), '[42, 43, 44, 46]');
  }),
  'a returning user gets all of a backlog that is longer than the log':
      scenario((p) {
    _joinWithoutHistory(p);
    _failReconnect(p);

    final seqs = [for (var seq = 43; seq <= 542; seq++) seq];
    final missed = seqs.map((seq) => '{"seq":$seq}').join(',');
    _resume(p, '"head":542,"recovered":true,"messages":[$missed]');
    expect(_shown(p), '$seqs');
  }),
  'a returning user gets no messages from before a gap': scenario((p) {
    _joinWithoutHistory(p);
    _failReconnect(p);
    _resume(p, '"head":50,"gap":{"first":43,"last":50,"reason":"trimmed"}');
    expect(_shown(p), '[]');
  }),
  'a returning user who reads history gets no message twice': scenario((p) {
    _joinWithoutHistory(p);
    _failReconnect(p);
    _resume(p, '"head":42,"recovered":true', can: 'history');
    expect(_shown(p), '[]');
  }),
  'the next user gets none of the messages that a failed reconnect has kept':
      scenario((p) {
    _joinWithoutHistory(p);
    _failReconnect(p);
    p.script('''
{"play":"again","connected":{"user":"eve"}}
{"client":{"join":{"since":null}}}
{"reply":{"joined":{"epoch":"e","head":42,"rights":{"role":"member"}}}}''');
    expect(_shown(p), '[]');
    expect(_seqs(_listen(p, p.app.client.room('r', recent: 50))), '[]');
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
