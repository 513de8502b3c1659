// Publishes a message, and prints the room until the message comes back.
//
//     dart run example/main.dart ws://127.0.0.1:8080 [TOKEN]
import 'package:barrage/barrage.dart';

Future<void> main(List<String> args) async {
  final client = BarrageClient(
    endpoints: [Uri.parse(args.firstOrNull ?? 'ws://127.0.0.1:8080')],
    token: args.length > 1 ? () => args[1] : null,
  );
  try {
    final room = await client.join('lobby', recent: 10, deliverRate: 0);
    final published = await room.publish('Hello from Dart');
    await for (final event in room.events) {
      if (event case MessageEvent(:final message)) {
        print('${message.seq} ${message.sender}: ${message.text}');
        if (message.seq >= published.seq) break;
      }
    }
  } finally {
    await client.close();
  }
}
