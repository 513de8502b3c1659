import 'package:barrage/barrage.dart';

import 'expect.dart';
import 'player.dart';
import 'vectors.dart';

/// The seqs of the messages that a new listener gets.
List<int> _listen(Player p, Room room) {
  final seqs = <int>[];
  room.events.listen((event) {
    if (event is MessageEvent) seqs.add(event.message.seq);
  });
  p.time.settle();
  return seqs;
}

/// In the lobby, bob has written 41 and eve 42. The user is ada.
void Function() _inLobby(void Function(Player, BarrageClient, Room) body) =>
    scenario((p) {
      p.script('{"play":"lobby"}');
      body(p, p.app.client, p.app.rooms['lobby']!);
    });

String _batch(Iterable<String> messages) =>
    '{"server":{"batch":{"room":"lobby","messages":[${messages.join(',')}]}}}';

String _from(String sender, int seq) => '{"seq":$seq,"sender":"$sender"}';

final Tests ignoringTests = {
  'ignoring hides new messages, except own ones and for a moderator':
      _inLobby((p, client, room) {
    final seen = _listen(p, room);
    client.setIgnored(['eve', 'ada']);
    p.script(_batch([_from('eve', 43), _from('ada', 44)]));

    client.unignore('eve');
    p.script(_batch([_from('eve', 45)]));

    client.ignore('eve');
    p.script('''
{"server":{"room":{"room":"lobby","rights":{"role":"moderator","can":["moderate"]}}}}
${_batch([_from('eve', 46)])}''');

    expect(seen, [44, 45, 46]);
  }),
  'ignoring tells the app which lines to remove': _inLobby((p, client, room) {
    final shown = [
      for (final event in p.app.events.whereType<MessageEvent>()) event.message
    ];
    final changes = <Set<String>>[];
    client.ignoredChanges.listen((users) {
      changes.add(users);
      shown.removeWhere(room.hides);
    });

    client
      ..ignore('eve')
      ..setIgnored(['eve', '']);
    p.time.settle();

    expect(changes, '[{eve}]');
    expect(shown.single.seq, 41);
  }),
  'ignoring reaches the messages that wait for a listener or a later handle':
      _inLobby((p, client, room) {
    final notListening = client.room('lobby', recent: 50);
    client.ignore('eve');

    expect(_listen(p, notListening), [41]);
    expect(_listen(p, client.room('lobby', recent: 1)), [41]);
  }),
  'ignoring keeps a flood out of the recent messages':
      _inLobby((p, client, room) {
    client.ignore('eve');
    p.script(_batch([for (var seq = 43; seq < 543; seq++) _from('eve', seq)]));

    expect(_listen(p, client.room('lobby', recent: 50)), [41]);
  }),
  'ignoring leaves tombstones and retractions in history':
      _inLobby((p, client, room) {
    client.ignore('eve');
    final result = p.start(room.history);
    p.script('''
{"client":{"history":{}}}
{"reply":{"messages":{"messages":[{"seq":42,"sender":"eve","name":"Eve","text":"me"},{"seq":43,"sender":"eve","retracts":41}]}}}''');

    final [hidden, retraction] = (result() as HistoryPage).messages;
    expect([hidden.seq, hidden.gone, hidden.name + hidden.text],
        '[42, ignored, ]');
    expect(retraction.retracts, 41);
  }),
  'a report is sent again on the next connection': _inLobby((p, client, room) {
    final result =
        p.start(() => room.report(42, reason: 'spam').then((_) => 'sent'));
    p.script('''
{"client":{"moderate":{"action":"report"}}}
{"cut":true}
{"play":"resumed"}
{"client":{"moderate":{"action":"report","room":"lobby","seq":42,"epoch":"2s","reason":"spam"}},"within":[0,1000]}
{"reply":{"moderated":{}}}''');

    expect(result(), 'sent');
  }),
  'a report between two calls of reconnect is not sent':
      _inLobby((p, client, room) {
    client.reconnect();
    final result = p.start(() => room.report(42));
    client.reconnect();
    p.script('{"closes":true}\n{"play":"resumed"}\n{"wait":3000}');

    expect((result() as BarrageException).code, ErrorCode.userChanged);
  }),
  "a report is not sent in another user's name": _inLobby((p, client, room) {
    final result = p.start(() => room.report(42));
    p.script('''
{"client":{"moderate":{"action":"report"}}}
{"cut":true}
{"play":"again","connected":{"user":"bob"}}
{"sees":"reset"}
{"client":{"join":{}}}
{"reply":{"joined":{"epoch":"2s","head":42}}}
{"client":{"leave":{}}}
{"reply":{"left":{}}}
{"client":{"join":{}}}
{"reply":{"joined":{"epoch":"2s","head":42}}}
{"wait":3000}''');

    expect((result() as BarrageException).code, ErrorCode.userChanged);
  }),
};
