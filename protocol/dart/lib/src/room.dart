import 'events.dart';
import 'message.dart';
import 'room_state.dart';

/// A room that the client has joined. It stays joined across reconnects.
abstract interface class Room {
  String get name;

  /// The room's events, in order, until it is left or the app closes the client.
  ///
  /// This is a broadcast stream that keeps events while it has no listener, so
  /// the first listener misses nothing.
  Stream<RoomEvent> get events;

  /// The latest rules and rights.
  RoomState get state;

  /// The latest number of sessions in the room.
  int get members;

  /// The latest totals, if the room was joined with `reactions: true`.
  Map<String, int> get reactions;

  /// Stores a message once, in the order of the calls, retrying as needed.
  ///
  /// Throws a `PublishException`. If its outcome is unknown, it is safe to pass
  /// its [key] again within a minute of the first call.
  Future<Published> publish(String text,
      {String kind = '', List<int>? data, String? key, String? traceparent});

  /// Reads up to [limit] entries, backward from the seq [from] or the newest.
  ///
  /// With [forward], it reads forward from [from] or the oldest.
  Future<HistoryPage> history(
      {int? from, int limit = 50, bool forward = false});

  /// Adds [count] reactions. It is never retried, so it fails while offline.
  Future<void> react(String kind, {int count = 1});

  /// Ends [events], and leaves the room unless it has other handles. Pending
  /// publishes continue.
  void leave();
}
