// The server's limits. A test compares them with its table.
package im.barrage.internal

/** The most bytes in a frame from a client. */
internal const val MAX_CLIENT_FRAME = 65_536

/** The most messages in a page of history. */
internal const val MAX_HISTORY = 1_000

/** The most earlier messages that a join can ask for. */
internal const val MAX_RECENT = 200

/** The longest timeout of a publish, in milliseconds. */
internal const val MAX_PUBLISH_TIMEOUT = 60_000

/** The most unanswered publishes. */
internal const val MAX_OUTSTANDING = 1_024
