import 'package:barrage/barrage.dart';
import 'package:barrage/src/json.dart';

import 'expect.dart';
import 'player.dart';
import 'vectors.dart';

void Function() _inLobby(void Function(Player, Room) body) => scenario((p) {
      p.script('{"play":"lobby"}');
      body(p, p.app.rooms['lobby']!);
    });

ErrorCode _code(Object? error) => (error as BarrageException).code;

final Tests apiTests = {
  'reactions are watched after each join, and totals only grow': scenario((p) {
    final joined = p.start(() => p.app.client.join('r', reactions: true));
    for (final (epoch, total, want) in [
      ('a', 9, 9),
      ('a', 5, 9),
      ('b', 2, 2)
    ]) {
      p.script('''
{"dial":true,"within":[0,1000]}
{"client":{"connect":{}}}
{"reply":{"connected":{}}}
{"client":{"join":{}}}
{"reply":{"joined":{"epoch":"$epoch"}}}
{"client":{"watch_reactions":{"room":"r"}}}
{"reply":{"reactions":{"room":"r","epoch":"$epoch","totals":[{"kind":"heart","total":$total}]}}}
{"cut":true}''');
      expect((joined() as Room).reactions, {'heart': want});
    }
  }),
  'a reaction is not repeated': _inLobby((p, room) {
    final result = p.start(() => room.react('heart', count: 3));
    p.script(
        '{"client":{"react":{"kind":"heart","count":3}}}\n{"cut":true}\n{"play":"resumed"}\n{"wait":5000}');
    expect(_code(result()), ErrorCode.unreachable);
  }),
  'history is retried on the next connection': _inLobby((p, room) {
    final result = p.start(() => room.history(from: 40, limit: 2));
    p.script('''
{"client":{"history":{}}}
{"cut":true}
{"play":"resumed"}
{"client":{"history":{"from":40,"limit":2,"reverse":true,"epoch":"2s"}},"within":[0,1000]}
{"reply":{"messages":{"more":true,"messages":[{"seq":39,"gone":"retracted"},{"seq":40,"data":"AQI="}]}}}''');
    final page = result() as HistoryPage;
    expect([page.more, page.messages.first.visible, page.messages.last.data],
        '[true, false, [1, 2]]');
  }),
  'replies and the history of a user reach an edge that lists them':
      scenario((p) {
    final joined = p.start(() => p.app.client.join('r'));
    p.script('''
{"dial":true,"within":[0,1000]}
{"client":{"connect":{}}}
{"reply":{"connected":{"features":["reply_to","history_user"]}}}
{"client":{"join":{}}}
{"reply":{"joined":{"epoch":"a"}}}''');
    final room = joined() as Room;

    final published = p.start(() => room.reply(7, 'yes'));
    p.script('''
{"client":{"publish":{"text":"yes","reply_to":7,"reply_epoch":"a"}}}
{"reply":{"published":{"seq":9}}}''');
    expect((published() as Published).seq, 9);

    final result = p.start(() => room.historyOf('eve'));
    p.script('''
{"client":{"history":{"user":"eve","reverse":true}}}
{"reply":{"messages":{"more":true,"next_from":3,"messages":[{"seq":9,"reply_to":7}]}}}''');
    final page = result() as HistoryPage;
    expect([page.nextFrom, page.messages.single.replyTo], [3, 7]);
  }),
  'replies and the history of a user are not sent to an older edge':
      _inLobby((p, room) {
    final published = p.start(() => room.reply(7, 'yes'));
    final page = p.start(() => room.historyOf('eve'));
    p.script('{"wait":10}');
    expect(_code(published()), ErrorCode.unsupported);
    expect(_code(page()), ErrorCode.unsupported);
  }),
  'a reply keeps its epoch when it is sent again': _inLobby((p, room) {
    p.script('{"server":{"features":{"features":["reply_to"]}}}');
    final published = p.start(() => room.reply(7, 'yes'));
    p.script('''
{"client":{"publish":{"reply_epoch":"2s"}}}
{"server":{"gap":{"room":"lobby","first":43,"reason":"epoch","epoch":"3a"}}}
{"sees":"gap","reason":"epoch"}
{"reply":{"error":{"code":200,"name":"rate_limited","retry_after_ms":50}}}
{"client":{"publish":{"reply_epoch":"2s"}},"within":[0,1000]}
{"reply":{"error":{"code":133,"name":"epoch_changed"}}}''');
    expect(_code(published()), ErrorCode.epochChanged);
  }),
  for (final (reason, can, want) in [
    ('epoch', '"history"', '(ResetEvent, GapEvent)'),
    ('trimmed', '"history"', '(ResetEvent, GapEvent)'),
    ('slow', '', '(ResetEvent, GapEvent)'),
    ('slow', '"history"', '(GapEvent)'),
  ])
    'a gap "$reason" with the rights [$can] gives $want': scenario((p) {
      final joined = p.start(() => p.app.client.join('r'));
      p.script('''
{"play":"connect"}
{"client":{"join":{}}}
{"reply":{"joined":{"epoch":"a","rights":{"can":[$can]}}}}
{"server":{"gap":{"room":"r","first":1,"last":2,"reason":"$reason"}}}''');

      final events = <RoomEvent>[];
      (joined() as Room).events.listen(events.add);
      p.time.settle();

      final ofList = events.where((e) => e is ResetEvent || e is GapEvent);
      expect(ofList.map((e) => e.runtimeType), want);
    }),
  'settings are replaced by each push': _inLobby((p, room) {
    p.script(
        '{"server":{"room":{"room":"lobby","settings":{"writers":"tags","data":"AQ==","pinned":{"seq":41}}}}}');
    expect([room.state.writers, room.state.data, room.state.pinned?.seq],
        '[tags, [1], 41]');
    p.script('{"server":{"room":{"room":"lobby"}}}');
    expect([room.state.writers, room.state.pinned], '[everybody, null]');
  }),
  for (final (user, want) in [('bob', '(true, false)'), ('*', '(true, true)')])
    'a purge of $user removes earlier messages': _inLobby((p, room) {
      p.script(
          '{"server":{"batch":{"room":"lobby","messages":[{"seq":43,"retracts":43,"purge":"$user"}]}}}');
      final purge = p.app.events.last as RetractionEvent;
      expect(
          p.app.events
              .whereType<MessageEvent>()
              .map((e) => purge.removes(e.message)),
          want);
    }),
  'retries under a rate limit grow linearly': _inLobby((p, room) {
    final results = [
      for (var i = 1; i <= 200; i++) p.start(() => room.publish('$i'))
    ];
    var stored = 0, sent = 0, allowedAt = 0;
    while (p.time.pass(1000, until: () => p.steps.isNotEmpty)) {
      final step = p.steps.removeAt(0);
      if (step.kind != 'publish') continue;
      sent++;
      if (step.value.object('publish')!['order'] != stored + 1) {
        p.reply(step, {
          'error': {'code': 202, 'name': 'out_of_order'}
        });
      } else if (p.time.now < allowedAt) {
        p.reply(step, {
          'error': {'code': 200, 'name': 'rate_limited', 'retry_after_ms': 50}
        });
      } else {
        allowedAt = p.time.now + 50;
        p.reply(step, {
          'published': {'seq': ++stored}
        });
      }
    }
    for (final (i, result) in results.indexed) {
      expect((result() as Published).seq, i + 1);
    }
    if (sent > 4 * results.length) fail('$sent frames for 200 messages');
  }),
  'the next publish takes the order of an abandoned one':
      _inLobby((p, room) => p.script('''
{"app":"publish","room":"lobby","text":"a"}
{"client":{"publish":{"order":1}}}
{"reply":{"error":{"code":201,"name":"slow_mode","retry_after_ms":90000}}}
{"sees":"refused","code":"slow_mode","outcome":"refused"}
{"app":"publish","room":"lobby","text":"b"}
{"client":{"publish":{"text":"b","order":1}}}''')),
  for (final frame in <Object>[
    '{',
    '[]',
    [1],
    '{"id":"x"}',
    '{"heartbeat":{"timeout_ms":"x"}}',
    for (final field in [
      '"data":"!"',
      '"text":1',
      '"time_ms":9000000000000000'
    ])
      '{"batch":{"room":"lobby","messages":[{"seq":43,$field}]}}',
  ])
    'the client resumes after the bad frame $frame': _inLobby((p, room) {
      p.sockets.last.incoming.add(frame);
      p.script('{"closes":true}');
      expect(
          _code((p.app.client.state as Connecting).error), ErrorCode.badFrame);
      p.script('{"play":"resumed"}');
    }),
  'bad arguments send nothing': _inLobby((p, room) {
    final client = p.app.client;
    for (final call in <Future<Object?> Function()>[
      () async => BarrageClient(),
      () async => BarrageClient(endpoints: [Uri.parse('tcp://127.0.0.1:1')]),
      () => client.join('a', recent: 201),
      () => client.join('a', deliverRate: -1),
      () => room.history(limit: 0),
      () => room.history(from: 0),
      () => room.react('heart', count: 21),
    ]) {
      expect(p.start(call)() is ArgumentError, true);
    }
    expect(_code(p.start(() => client.join('a' * 70000))()), ErrorCode.badRoom);
    expect(
        _code(p.start(() => room.publish('a' * 70000))()), ErrorCode.tooLarge);
    p.script('{"wait":1000}');
  }),
  'a failing token callback is reported and retried': scenario((p) {
    p.tokenError = Exception('no back end');
    final joined = p.start(() => p.app.client.join('r'));
    p.script('{"wait":30000}');
    expect('${joined()}'.contains('no back end'), true);
    p.tokenError = null;
    p.script('{"play":"connect","within":[0,30000]}\n{"wait":1000}');
  }),
  'TokenRefused stops the client until reconnect': _inLobby((p, room) {
    p.tokenError = TokenRefused('signed out');
    p.script('{"cut":true}\n{"sees":"closed","within":[0,1000]}');
    expect((p.app.client.state as Closed).error is TokenRefused, true);
    expect(p.app.events.last is LostEvent, true);
    p.script('{"sees":"reset"}\n{"shows":[],"room":"lobby"}');
    expect(room.state.role, '');

    p.tokenError = null;
    p.app.client.networkChanged(NetworkType.wifi);
    p.app.events.clear();
    p.script('{"wait":60000}\n{"app":"reconnect"}\n{"play":"resumed"}');

    // Only now can the app read history.
    expect(p.app.events.first is ResetEvent, true);
  }),
  'close is final': _inLobby((p, room) {
    final ended = p.start(() => room.events.drain<void>());
    p.app.client
      ..close()
      ..reconnect();
    p.script(
        '{"client":{"leave":{}}}\n{"closes":true}\n{"sees":"closed"}\n{"wait":60000}');
    expect(ended(), null);
    expect(_code(p.start(() => p.app.client.join('r'))()), ErrorCode.closed);
  }),
  for (final (address, url) in [
    ('https://a', 'wss://a/v1/ws'),
    ('http://a:8080/', 'ws://a:8080/v1/ws'),
    ('https://a/chat/v1/ws', 'wss://a/chat/v1/ws'),
  ])
    'the endpoint $address is $url': scenario(head: {
      'endpoints': [address]
    }, (p) => p.script('{"dial":"$url"}')),
  'TLS is never downgraded': scenario(head: {
    'endpoints': ['wss://a/v1/ws']
  }, (p) => p.script('''
{"play":"lobby"}
{"server":{"close":{"code":4100,"reconnect":{"endpoints":["ws://b/v1/ws"]}}}}
{"dial":"wss://a/v1/ws"}''')),
  'events without a listener are bounded': scenario((p) {
    final joined = p.start(() => p.app.client.join('r'));
    p.script('{"play":"connect"}\n{"client":{"join":{}}}');
    p.play({
      'reply': {
        'joined': {
          'messages': [
            for (var seq = 1; seq <= 10000; seq++) {'seq': seq}
          ]
        }
      }
    });
    final events = <RoomEvent>[];
    (joined() as Room).events.listen(events.add);
    p.time.settle();
    expect(events.map((e) => e.runtimeType),
        '(ResetEvent, MessageEvent, MessageEvent)');
  }),
  'a message that waited long for a listener is not live': scenario((p) {
    final joined = p.start(() => p.app.client.join('r'));
    p.script('''
{"play":"connect"}
{"client":{"join":{}}}
{"reply":{"joined":{"epoch":"a"}}}
{"server":{"batch":{"room":"r","epoch":"a","messages":[{"seq":1}]}}}
{"wait":3000}
{"server":{"batch":{"room":"r","epoch":"a","messages":[{"seq":2}]}}}''');

    final events = <RoomEvent>[];
    p.start(() async => (joined() as Room).events.listen(events.add));
    p.time.settle();

    expect(
        events.whereType<MessageEvent>().map((e) => e.live), '(false, true)');
  }),
  'a message is not sent for the user after the next': _inLobby((p, room) {
    p.app.client.reconnect();
    final result = p.start(() => room.publish('by bob'));
    p.app.client.reconnect();
    p.script('{"play":"again","connected":{"user":"eve"}}');
    expect(p.steps.where((step) => step.kind == 'publish'), '()');
    expect(_code(result()), ErrorCode.userChanged);
  }),
  'a ban does not apply to the next user': _inLobby((p, room) => p.script('''
{"server":{"sanction":{"room":"lobby","action":"ban"}}}
{"app":"reconnect"}
{"app":"publish","room":"lobby","text":"by bob"}
{"play":"again","connected":{"user":"bob"}}
{"client":{"publish":{"text":"by bob"}}}''')),
};
