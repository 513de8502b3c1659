import 'dart:collection';

import 'event_queue.dart';
import 'events.dart';
import 'limits.dart';
import 'message.dart';
import 'room_state.dart';

/// The most events that are kept for later handles. In a sample, a gap may lie
/// between any two messages.
const _maxLog = 2 * maxRecent;

/// Passes a room's events to each of its handles. The edge sends the recent
/// messages only once, so they are kept for handles that come later, and for a
/// user who returns after a sign-out.
class Handles {
  Handles(this._isHidden);

  /// Whether an event is a message of an ignored user. The answer may change
  /// while the event waits.
  final bool Function(RoomEvent) _isHidden;

  /// Each handle, with the number of the first logged event that it may get.
  final _queues = <EventQueue, int>{};
  final _log = Queue<({int number, RoomEvent event})>();
  var _nextNumber = 0;

  /// From a sign-out until the user is back and has caught up, the handles get
  /// nothing of the log. This is the number of the first event after the
  /// sign-out, and null at other times.
  int? _concealedAt;

  bool get isEmpty => _queues.isEmpty;

  /// Adds a handle, whose events begin with [current] and up to [recent]
  /// earlier messages.
  EventQueue add(Iterable<RoomEvent> current, int recent) {
    final queue = EventQueue(_isHidden);
    current.forEach(queue.add);

    final log = _log.where((entry) => !_isHidden(entry.event));
    var surplus =
        log.where((entry) => entry.event is MessageEvent).length - recent;
    final wanted =
        log.skipWhile((entry) => entry.event is! MessageEvent || surplus-- > 0);

    _queues[queue] = wanted.firstOrNull?.number ?? _nextNumber;
    if (_concealedAt == null) _replay(queue);
    return queue;
  }

  /// Tells the handles to discard their messages, but keeps them for [reveal].
  void conceal() {
    _concealedAt = _nextNumber;
    _send(ResetEvent(userChanged: true));
  }

  /// Gives the handles what is left of the messages that they had to discard,
  /// and then those that have arrived since.
  void reveal() {
    if (_concealedAt == null) return;
    _concealedAt = null;
    _queues.keys.forEach(_replay);
  }

  void remove(EventQueue queue) {
    _queues.remove(queue);
    queue.close();
  }

  void close() => _queues.keys.toList().forEach(remove);

  void emit(RoomEvent event) {
    if (_isHidden(event)) return; // so it takes no space in the log or a queue

    // A live message follows all missed ones. A replay would not show it as live.
    if (event case MessageEvent(live: true)) reveal();

    final number = _nextNumber;
    _remember(event);
    final isLogged = _nextNumber > number;
    final concealedAt = _concealedAt;
    if (concealedAt == null || !isLogged) return _send(event);

    // The event waits behind the kept ones. Once none of those is left, more
    // waiting would push missed messages out of the log.
    if (_log.first.number >= concealedAt) reveal();
  }

  void _send(RoomEvent event) {
    for (final queue in _queues.keys) {
      queue.add(event);
    }
  }

  void _replay(EventQueue queue) {
    for (final (:number, :event) in _log) {
      if (number >= _queues[queue]! && !_isHidden(event)) queue.add(event);
    }
  }

  void _remember(RoomEvent event) {
    switch (event) {
      case MessageEvent(:final message):
        _append(MessageEvent(message, live: false));
      case RetractionEvent(:final removes):
        _forget(removes);
        _append(event);
      case GapEvent(reason: GapReason.sampled):
        _append(event);
      case GapEvent() || ResetEvent():
        _log.clear(); // any earlier message may have been retracted
      case LostEvent() || StateEvent(state: RoomState(role: 'member')):
        // Only moderators may see these.
        _forget((message) => message.shadow);
      default:
    }
  }

  void _append(RoomEvent event) {
    _log.add((number: _nextNumber++, event: event));
    if (_log.length > _maxLog) _log.removeFirst();
  }

  void _forget(bool Function(Message) matches) =>
      _log.removeWhere((entry) => switch (entry.event) {
            MessageEvent(:final message) => matches(message),
            _ => false,
          });
}
