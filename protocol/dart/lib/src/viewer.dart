import 'json.dart';
import 'message.dart';
import 'room_state.dart';

/// Who a room's messages were delivered to, and whether another user may
/// continue after them (protocol section 9.2).
class Viewer {
  /// Null before the first join.
  String? user;

  /// Whether everything so far was the same for any read-only user.
  var readOnly = true;
  var _hadHistory = false;

  /// Notes the `rights` of a reply or a push. Old edges send none.
  void sawRights(Json? rights) {
    readOnly &= _isReadOnly(rights);
    _hadHistory |= _can(rights, 'history');
  }

  /// A user's own message may be shadowed, and the user is not told.
  void sawMessage(Message message) => readOnly &= message.sender != user;

  /// Whether another user with [rights] may keep the messages and the position.
  bool mayPassTo(Json? rights) =>
      readOnly &&
      _isReadOnly(rights) &&
      (_can(rights, 'history') || !_hadHistory);

  static bool _isReadOnly(Json? rights) {
    if (rights == null || rights.string('role') != 'member') return false;

    // A moderator's mute does not count, because it is meant for one user.
    final mute = rights.parse('mute', Sanction.fromJson);
    return !_can(rights, 'publish') && (mute == null || mute.byRights);
  }

  static bool _can(Json? rights, String right) =>
      rights?.list<String>('can').contains(right) ?? false;
}
