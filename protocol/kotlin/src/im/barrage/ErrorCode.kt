package im.barrage

/** Why something failed. The server's codes that have no constant here arrive too, with the [name] that the protocol gives them. */
public class ErrorCode internal constructor(name: String) : Named(name) {
    public companion object {
        public val UNSUPPORTED: ErrorCode = ErrorCode("unsupported")
        public val BAD_ROOM: ErrorCode = ErrorCode("bad_room")
        public val TOO_LARGE: ErrorCode = ErrorCode("too_large")
        public val KEY_CONFLICT: ErrorCode = ErrorCode("key_conflict")
        public val NOT_JOINED: ErrorCode = ErrorCode("not_joined")
        public val TOO_MANY_ROOMS: ErrorCode = ErrorCode("too_many_rooms")
        public val BAD_ARGUMENT: ErrorCode = ErrorCode("bad_argument")
        public val EXPIRED: ErrorCode = ErrorCode("expired")
        public val ALREADY_JOINED: ErrorCode = ErrorCode("already_joined")
        public val FORBIDDEN: ErrorCode = ErrorCode("forbidden")
        public val TOKEN_INVALID: ErrorCode = ErrorCode("token_invalid")
        public val MUTED: ErrorCode = ErrorCode("muted")
        public val BANNED: ErrorCode = ErrorCode("banned")
        public val NOT_FOUND: ErrorCode = ErrorCode("not_found")
        public val TRIMMED: ErrorCode = ErrorCode("trimmed")
        public val FUTURE: ErrorCode = ErrorCode("future")
        public val EPOCH_CHANGED: ErrorCode = ErrorCode("epoch_changed")
        public val BLOCKED: ErrorCode = ErrorCode("blocked")
        public val HELD: ErrorCode = ErrorCode("held")
        public val DECIDED: ErrorCode = ErrorCode("decided")
        public val QUEUE_FULL: ErrorCode = ErrorCode("queue_full")
        public val ROOM_FULL: ErrorCode = ErrorCode("room_full")
        public val RATE_LIMITED: ErrorCode = ErrorCode("rate_limited")
        public val SLOW_MODE: ErrorCode = ErrorCode("slow_mode")
        public val OVERLOADED: ErrorCode = ErrorCode("overloaded")
        public val UNAVAILABLE: ErrorCode = ErrorCode("unavailable")
        public val TIMEOUT: ErrorCode = ErrorCode("timeout")
        public val DRAINING: ErrorCode = ErrorCode("draining")
        public val UNCHECKED: ErrorCode = ErrorCode("unchecked")
        public val USER_CONNECTIONS: ErrorCode = ErrorCode("user_connections")
        public val CUT_OFF: ErrorCode = ErrorCode("cut_off")
        public val TOKEN_EXPIRED: ErrorCode = ErrorCode("token_expired")
        public val UNAUTHENTICATED: ErrorCode = ErrorCode("unauthenticated")
        public val REPLACED: ErrorCode = ErrorCode("replaced")

        /** No edge could be reached, or the connection broke. */
        public val UNREACHABLE: ErrorCode = ErrorCode("unreachable")

        /** The token provider threw or took too long. */
        public val TOKEN_FAILED: ErrorCode = ErrorCode("token_failed")

        /** A publish had no final reply in time. */
        public val PUBLISH_TIMEOUT: ErrorCode = ErrorCode("publish_timeout")

        /** Another user signed in before the call was complete. */
        public val USER_CHANGED: ErrorCode = ErrorCode("user_changed")

        /** The server sent something that breaks the protocol. */
        public val BAD_FRAME: ErrorCode = ErrorCode("bad_frame")

        /** The app closed the client. */
        public val CLOSED: ErrorCode = ErrorCode("closed")
    }
}
