import 'dart:collection';

import 'event_queue.dart';
import 'events.dart';
import 'limits.dart';
import 'room_state.dart';

/// The most events that are kept for later handles. In a sample, a gap may lie
/// between any two messages.
const _maxLog = 2 * maxRecent;

/// Passes a room's events to each of its handles. The edge sends the recent
/// messages only once, so they are kept for handles that come later.
class Handles {
  Handles(this._isHidden);

  /// Whether an event is a message of an ignored user. The answer may change
  /// while the event waits.
  final bool Function(RoomEvent) _isHidden;
  final _queues = <EventQueue>{};
  final _log = Queue<RoomEvent>();

  bool get isEmpty => _queues.isEmpty;

  /// Adds a handle, whose events begin with [current] and up to [recent]
  /// earlier messages.
  EventQueue add(Iterable<RoomEvent> current, int recent) {
    final queue = EventQueue(_isHidden);
    current.forEach(queue.add);

    final log = _log.where((event) => !_isHidden(event));
    var surplus = log.whereType<MessageEvent>().length - recent;
    log
        .skipWhile((event) => event is! MessageEvent || surplus-- > 0)
        .forEach(queue.add);

    _queues.add(queue);
    return queue;
  }

  void remove(EventQueue queue) {
    _queues.remove(queue);
    queue.close();
  }

  void close() => _queues.toList().forEach(remove);

  void emit(RoomEvent event) {
    if (_isHidden(event)) return; // so it takes no space in the log or a queue
    _remember(event);
    for (final queue in _queues) {
      queue.add(event);
    }
  }

  void _remember(RoomEvent event) {
    switch (event) {
      case MessageEvent(:final message):
        _log.add(MessageEvent(message, live: false));
      case RetractionEvent(:final removes):
        _log
          ..removeWhere((old) => old is MessageEvent && removes(old.message))
          ..add(event);
      case GapEvent(reason: GapReason.sampled):
        _log.add(event);
      case GapEvent() || ResetEvent():
        _log.clear(); // any earlier message may have been retracted
      case LostEvent() || StateEvent(state: RoomState(role: 'member')):
        // Only moderators may see these.
        _log.removeWhere((old) => old is MessageEvent && old.message.shadow);
      default:
    }
    if (_log.length > _maxLog) _log.removeFirst();
  }
}
