/// Clients for the Go tests on real processes. Each line of the input joins a
/// room or publishes, and each line of the output is an event for the checker.
library;

import 'dart:async';
import 'dart:convert';
import 'dart:io';

// ignore: avoid_relative_lib_imports, because it runs without `dart pub get`
import '../../lib/barrage.dart';

Future<void> main() async {
  final members = <String, Member>{};
  final lines = stdin.transform(utf8.decoder).transform(const LineSplitter());
  await for (final line in lines) {
    switch (jsonDecode(line)) {
      case {'client': final String name, 'publish': final String id}:
        unawaited(members[name]!.publish(id));
      case {
          'client': final String name,
          'join': final String room,
          'token': final String token,
          'endpoints': final List<Object?> urls,
        }:
        final client = BarrageClient(
          endpoints: [for (final url in urls) Uri.parse('$url')],
          token: () async => token,
        );
        members[name] = Member(name, client, await client.join(room));
      default:
        throw FormatException('unknown command', line);
    }
  }
  for (final member in members.values) {
    await member.client.close();
  }
}

class Member {
  Member(this.name, this.client, this.room) {
    _report('join', {});
    _onState(client.state);
    client.states.listen(_onState);
    room.events.listen(_onEvent);
  }

  final String name;
  final BarrageClient client;
  final Room room;

  Future<void> publish(String id) async {
    try {
      final Published(:epoch, :seq) = await room.publish(id);
      _report('ack', {'id': id, 'epoch': epoch, 'seq': seq});
    } on PublishException catch (error) {
      final unknown = error.outcome == PublishOutcome.unknown;
      _report(unknown ? 'unknown' : 'refused', {'id': id, 'reason': '$error'});
    }
  }

  void _onState(ClientState state) {
    if (state is Connected) _report('reconnect', {'reason': state.region});
  }

  void _onEvent(RoomEvent event) {
    if (event case MessageEvent(message: final m)) {
      _report('deliver', {'epoch': m.epoch, 'seq': m.seq, 'id': m.text});
    } else if (event case GapEvent(:final epoch, :final first, :final last)) {
      _report('gap', {
        'epoch': epoch,
        'first': first,
        'last': last,
        'reason': event.reason.name
      });
    }
  }

  void _report(String kind, Map<String, Object> fields) => stdout.writeln(
      jsonEncode({'kind': kind, 'client': name, 'room': room.name, ...fields}));
}
