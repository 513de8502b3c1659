import 'codes.dart';
import 'json.dart';
import 'room_state.dart';

final _codes = {for (final code in ErrorCode.values) code.wireName: code};

/// A failure of a request or a connection.
class BarrageException implements Exception {
  BarrageException(this.code, this.message,
      {this.status = 0, this.retryAfter, this.sanction, this.seq = 0});

  /// Reads an `error` or a `close` frame.
  BarrageException.fromJson(Json json)
      : this(
          _codes[json.string('name')] ?? ErrorCode.unknown,
          json.string('message'),
          status: json.integer('code'),
          retryAfter: json['retry_after_ms'] == null
              ? null
              : Duration(milliseconds: json.integer('retry_after_ms')),
          sanction: json.parse('sanction', Sanction.fromJson),
          seq: json.integer('seq'),
        );

  final ErrorCode code;

  /// An explanation for developers.
  final String message;

  /// The server's number for [code], or 0 if the error arose in the client.
  final int status;

  /// How long the server has asked the client to wait.
  final Duration? retryAfter;

  /// The mute or ban that caused the error.
  final Sanction? sanction;

  /// With [ErrorCode.keyConflict], the message that has the key.
  final int seq;

  /// Whether the same request may succeed later.
  bool get temporary =>
      status ~/ 100 == 2 ||
      (status >= 4000 && status < 4300) ||
      const {
        ErrorCode.unreachable,
        ErrorCode.tokenFailed,
        ErrorCode.timeout,
        ErrorCode.publishTimeout,
        ErrorCode.overloaded,
        ErrorCode.badFrame,
      }.contains(code);

  @override
  String toString() => 'BarrageException($code): $message';
}

/// Throw this from the token callback when there is no token, as after the user
/// has signed out. The client stops calling the callback until `reconnect()`.
final class TokenRefused extends BarrageException {
  TokenRefused([String message = 'the application has no token'])
      : super(ErrorCode.unauthenticated, message);
}

/// What became of a publish that failed.
enum PublishOutcome {
  /// The server refused the message.
  refused,

  /// The message was not stored, and will not be.
  notSent,

  /// The message may be stored. Publish it with the same key to find out.
  unknown,
}

/// A failure of a publish.
final class PublishException extends BarrageException {
  PublishException(BarrageException cause, this.key, this.outcome)
      : super(
          cause.code,
          cause.message,
          status: cause.status,
          retryAfter: cause.retryAfter,
          sanction: cause.sanction,
          seq: cause.seq,
        );

  /// The idempotency key of the message.
  final String key;
  final PublishOutcome outcome;
}
