import 'dart:async';

/// The users whom the viewer ignores (protocol section 7.7). There is one list
/// for all rooms of a client, and only the app changes it.
class IgnoreList {
  final _changes = StreamController<Set<String>>.broadcast();

  /// Replaced by each change, so the app may keep it.
  Set<String> users = const {};

  Stream<Set<String>> get changes => _changes.stream;

  void replace(Iterable<String> ids) {
    // `''.split(',')` has an empty id, which would match the messages that have
    // no sender.
    final next = {...ids}..remove('');
    if (next.length == users.length && next.containsAll(users)) return;

    users = Set.unmodifiable(next);
    if (!_changes.isClosed) _changes.add(users);
  }

  /// Whether the messages of [sender] are hidden from a [viewer] with this
  /// [role] in a room.
  bool hides(String sender, String? viewer, String role) =>
      users.contains(sender) &&
      sender != viewer &&
      !const {'moderator', 'owner'}.contains(role);

  void close() => unawaited(_changes.close());
}
