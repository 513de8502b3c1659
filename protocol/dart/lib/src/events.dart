import 'errors.dart';
import 'message.dart';
import 'room_state.dart';

/// Something that happened in a room.
sealed class RoomEvent {}

/// A message to show. Each comes once, in order, unless a [ResetEvent] has
/// removed it.
final class MessageEvent extends RoomEvent {
  MessageEvent(this.message, {required this.live});

  final Message message;

  /// False if it was published before the client joined or resumed, or has
  /// waited over two seconds for a listener.
  final bool live;
}

/// Earlier messages must no longer be shown.
final class RetractionEvent extends RoomEvent {
  RetractionEvent(this.entry);

  /// The retraction in the log. Its text is the reason.
  final Message entry;

  /// Whether [message] is one of those to remove.
  bool removes(Message message) =>
      message.epoch == entry.epoch &&
      message.seq < entry.seq &&
      (message.seq == entry.retracts ||
          entry.purge == '*' ||
          (entry.purge.isNotEmpty && entry.purge == message.sender));
}

/// Why messages are missing.
enum GapReason {
  /// History no longer has them.
  trimmed,

  /// The client fell too far behind. History may have them.
  slow,

  /// The room was restored or re-created, and uses its seqs again.
  epoch,

  /// A sample left them out. None of them is a retraction.
  sampled,

  /// A reason that is newer than this package.
  unknown,
}

/// The messages from [first] to [last] will not arrive.
final class GapEvent extends RoomEvent {
  GapEvent(this.epoch, this.first, this.last, this.reason);

  final String epoch;
  final int first;

  /// 0 with [GapReason.epoch], where the number is not known.
  final int last;
  final GapReason reason;
}

/// What the app shows is out of date: clear it, and read history again.
///
/// The user has changed, signed out or returned, or the room has a new epoch or
/// has lost its newest messages, or history cannot read the gap that follows,
/// or more events arrived without a listener than the client keeps.
final class ResetEvent extends RoomEvent {
  ResetEvent({this.userChanged = false});

  /// Whether there may be another user, who may not see what this one saw.
  final bool userChanged;
}

/// The room was joined, or its rules or the user's rights have changed.
final class StateEvent extends RoomEvent {
  StateEvent(this.state);

  final RoomState state;
}

/// The number of sessions in the room.
final class PresenceEvent extends RoomEvent {
  PresenceEvent(this.members);

  final int members;
}

/// The total of each kind of reaction.
final class ReactionsEvent extends RoomEvent {
  ReactionsEvent(this.totals);

  final Map<String, int> totals;
}

/// The user was muted, unmuted or banned.
final class SanctionEvent extends RoomEvent {
  SanctionEvent(this.sanction);

  final Sanction sanction;
}

/// The user's held message with this [key] will not be published.
final class DeniedEvent extends RoomEvent {
  DeniedEvent(this.key, this.reason);

  final String key;
  final String reason;
}

/// The user is out of the room. The client keeps trying to return, and a
/// [StateEvent] follows when it succeeds.
final class LostEvent extends RoomEvent {
  LostEvent(this.error);

  final BarrageException error;
}
