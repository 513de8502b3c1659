/// Why something failed.
///
/// The codes before [unreachable] are the server's. Section 10 of
/// docs/reference/protocol.md explains them.
enum ErrorCode {
  malformed,
  unsupported,
  badRoom,
  tooLarge,
  badKey,
  keyConflict,
  notJoined,
  tooManyRooms,
  badArgument,
  alreadyConnected,
  expired,
  alreadyJoined,
  forbidden,
  tokenInvalid,
  muted,
  banned,
  notFound,
  trimmed,
  future,
  epochChanged,
  blocked,
  held,
  decided,
  settingsConflict,
  queueFull,
  roomFull,
  rateLimited,
  slowMode,
  outOfOrder,
  overloaded,
  unavailable,
  timeout,
  draining,
  keysFull,
  diskFull,
  corrupt,
  unchecked,
  settingsChanged,
  slowConsumer,
  heartbeatTimeout,
  internal,
  handshakeTimeout,
  edgeFull,
  addressLimit,
  userConnections,
  tokenExpired,
  unauthenticated,
  notConnected,
  unsupportedVersion,
  flood,
  wrongEncoding,
  replaced,

  /// No edge could be reached, or the connection broke.
  unreachable,

  /// The token callback threw or took too long.
  tokenFailed,

  /// A publish had no final reply in time.
  publishTimeout,

  /// Another user signed in before the message was published.
  userChanged,

  /// The server sent something that breaks the protocol.
  badFrame,

  /// The application closed the client.
  closed,

  /// A code that is newer than this package.
  unknown;

  /// The name in the protocol, such as `rate_limited`.
  String get wireName =>
      name.replaceAllMapped(RegExp('[A-Z]'), (m) => '_${m[0]!.toLowerCase()}');

  @override
  String toString() => wireName;
}
