/// The most bytes in a frame from a client.
const maxClientFrame = 65536;

/// The most messages in a page of history.
const maxHistory = 1000;

/// The most earlier messages that a join can ask for.
const maxRecent = 200;

/// The most reactions in one command.
const maxReactionCount = 20;

/// The longest timeout of a publish, in milliseconds.
const maxPublishTimeout = 60000;

/// The most unanswered publishes.
const maxOutstanding = 1024;

/// The most bytes in a room name.
const maxRoomName = 128;

/// The most characters in a kind.
const maxKind = 32;
