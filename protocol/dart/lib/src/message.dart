import 'dart:convert';
import 'dart:typed_data';

import 'json.dart';

/// An entry of a room's log.
final class Message {
  Message.fromJson(Json json, this.epoch)
      : seq = json.integer('seq'),
        time = json.time('time_ms'),
        sender = json.string('sender'),
        name = json.string('name'),
        kind = json.string('kind'),
        text = json.string('text'),
        data = base64Decode(json.string('data')),
        profile = json.parse('profile', Profile.fromJson),
        fromModerator = json.flag('moderator'),
        fromBackEnd = json.flag('back_end'),
        shadow = json.flag('shadow'),
        gone = json.string('gone'),
        retracts = json.integer('retracts'),
        purge = json.string('purge'),
        cleared = json.flag('cleared'),
        replyTo = json.integer('reply_to');

  /// Changes when the room is restored or re-created.
  final String epoch;

  /// Counts from 1 in each [epoch].
  final int seq;
  final DateTime time;

  /// The sender's user id.
  final String sender;

  /// The sender's display name. It may be empty.
  final String name;

  /// The application's type of message. Empty means plain text.
  final String kind;
  final String text;
  final Uint8List data;
  final Profile? profile;
  final bool fromModerator;

  /// Whether the back end published it. Trust a paid message only if so.
  final bool fromBackEnd;

  /// Whether only its sender and the moderators get it. Only moderators are told.
  final bool shadow;

  /// Why the content was removed, or empty. In history, it is `ignored` for a
  /// message that the room hides.
  final String gone;

  /// The [seq] of the message that this entry removes, or 0.
  final int retracts;

  /// The user whose earlier messages this entry removes, `*` for all, or empty.
  final String purge;

  /// With the [purge] `*`: whether the room was cleared, and not deleted.
  final bool cleared;

  /// The [seq] of the message that this one answers, or 0.
  final int replyTo;

  /// False for tombstones and retractions.
  bool get visible => gone.isEmpty && retracts == 0 && purge.isEmpty;
}

/// How to display a sender.
final class Profile {
  Profile.fromJson(Json json)
      : badges = json.list('badges'),
        color = json.string('color'),
        avatar = json.string('avatar');

  final List<String> badges;

  /// `#rrggbb`, or empty.
  final String color;

  /// A URL or a path, or empty.
  final String avatar;
}

/// Confirms that a message is stored.
final class Published {
  Published.fromJson(Json json)
      : epoch = json.string('epoch'),
        seq = json.integer('seq'),
        time = json.time('time_ms'),
        duplicate = json.flag('duplicate'),
        maskedText = json['verdict'] == 'mask' ? json.string('text') : null;

  final String epoch;
  final int seq;
  final DateTime time;

  /// Whether an earlier attempt had already stored it.
  final bool duplicate;

  /// The text that readers got, if the filter changed it.
  final String? maskedText;
}

/// A part of a room's history.
final class HistoryPage {
  HistoryPage.fromJson(Json json)
      : more = json.flag('more'),
        nextFrom = json.integer('next_from'),
        floor = json.integer('floor'),
        messages = [
          for (final entry in json.list<Json>('messages'))
            Message.fromJson(entry, json.string('epoch'))
        ];

  /// Oldest first, including those that are not [Message.visible].
  final List<Message> messages;

  /// Whether there are more in the direction of reading.
  final bool more;

  /// For one user's messages with [more]: `from` of the next call. Otherwise 0.
  final int nextFrom;

  /// For a moderator who may read what a clearing has hidden: viewers see no
  /// message before this seq. Otherwise 0.
  final int floor;
}
