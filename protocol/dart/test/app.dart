import 'package:barrage/barrage.dart';
import 'package:barrage/src/json.dart';

import 'expect.dart';

/// The application of the vectors. It acts on `app` lines, and describes what
/// it is told in the terms of `sees` lines.
class App {
  App(this.client, this._see) {
    client.ignoredChanges.listen((_) => rooms.keys.forEach(_removeHidden));
    client.states.listen((state) {
      if (state is Connected) _user = state.user;
      if (state is Closed) _see('closed', {'code': state.error.code.wireName});
    });
  }

  final BarrageClient client;
  final void Function(String, Json) _see;
  final rooms = <String, Room>{};
  final events = <RoomEvent>[];

  /// The messages that the app shows in each room.
  final screens = <String, List<Message>>{};
  var _user = '';

  void act(Json line) {
    switch (line['app']) {
      case 'join':
        _join(line);
      case 'publish':
        _publish(line);
      case 'leave':
        rooms[line['room']]!.leave();
      case 'react':
        rooms[line['room']]!.react(line.string('kind')).ignore();
      case 'report':
        rooms[line['room']]!
            .report(line.integer('seq'), reason: line.string('reason'))
            .ignore();
      case 'ignore':
        client.ignore(line.string('user'));
      case 'unignore':
        client.unignore(line.string('user'));
      case 'background':
        client.foreground = !line.flag('on');
      case 'reconnect':
        client.reconnect();
      default:
        fail('unknown action');
    }
  }

  void _join(Json line) {
    final name = line.string('room');
    screens[name] = [];
    rooms[name] = client.room(name,
        recent: line.integer('recent'),
        deliverRate: line['deliver_rate'] as int?)
      ..events.listen((event) => _describe(name, event));
  }

  Future<void> _publish(Json line) async {
    final room = rooms[line['room']]!;
    final text = line.string('text') * line.integer('repeat', 1);
    try {
      final ack = await switch (line['reply_to']) {
        final int seq => room.reply(seq, text),
        _ => room.publish(text,
            key: line['key'] as String?,
            traceparent: line['traceparent'] as String?),
      };
      _see('accepted', {
        'publish': line['as'],
        'seq': ack.seq,
        'duplicate': ack.duplicate,
        'text': ack.maskedText
      });
    } on PublishException catch (error) {
      _see('refused', {
        'publish': line['as'],
        'code': error.code.wireName,
        'seq': error.seq,
        'outcome': error.outcome == PublishOutcome.notSent
            ? 'not_sent'
            : error.outcome.name
      });
    }
  }

  void _describe(String room, RoomEvent event) {
    events.add(event);
    switch (event) {
      case MessageEvent(message: final m):
        screens[room]!.add(m);
        _see('message', {
          'seq': m.seq,
          'text': m.text,
          'sender': m.sender,
          'epoch': m.epoch,
          'live': event.live
        });
      case GapEvent():
        _see('gap', {
          'first': event.first,
          'last': event.last,
          'epoch': event.epoch,
          'reason':
              event.reason == GapReason.sampled ? 'merged' : event.reason.name
        });
      case RetractionEvent():
        screens[room]!.removeWhere(event.removes);
      case SanctionEvent():
        _see('sanction', _sanction(event.sanction));
      case PresenceEvent():
        _see('presence', {'members': event.members});
      case LostEvent() when client.state is Closed:
        break;
      case LostEvent(:final error):
        _see('lost', {
          'room': room,
          'code': error.code.wireName,
          'sanction': _sanction(error.sanction)
        });
      case StateEvent(:final state):
        _removeHidden(room);
        _see('rules', {
          'user': _user,
          'slow_mode_ms': state.slowMode.inMilliseconds,
          'message_bytes': state.messageBytes,
          'role': state.mute == null ? state.role : 'muted',
          'can': {for (final right in state.can) right: true},
          'sanction': _sanction(state.mute)
        });
      case ResetEvent():
        screens[room]!.clear();
        if (event.userChanged) _see('reset', {'room': room});
      case ReactionsEvent() || DeniedEvent():
        break;
    }
  }

  void _removeHidden(String room) =>
      screens[room]!.removeWhere(rooms[room]!.hides);

  Json _sanction(Sanction? s) => {
        'action': s?.action,
        'reason': s?.reason,
        'until_ms': s?.until?.millisecondsSinceEpoch,
        'by_rights': s?.byRights
      };
}
