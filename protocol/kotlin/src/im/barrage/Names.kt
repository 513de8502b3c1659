// These types are not enums, so that a new value breaks no app's `when`, and a newer server's values reach the app.
package im.barrage

/** One of a set of values that later versions may extend. Two are equal if they have the same type and [name]. */
public abstract class Named internal constructor(public val name: String) {
    final override fun equals(other: Any?): Boolean = other is Named && other.javaClass == javaClass && other.name == name

    final override fun hashCode(): Int = name.hashCode()

    final override fun toString(): String = name
}

/** The kind of network that the device uses. */
public class NetworkType private constructor(name: String, internal val wireName: String? = name) : Named(name) {
    public companion object {
        public val WIFI: NetworkType = NetworkType("wifi")
        public val CELLULAR: NetworkType = NetworkType("cellular")
        public val ETHERNET: NetworkType = NetworkType("ethernet")
        public val OTHER: NetworkType = NetworkType("other", wireName = null)
        public val NONE: NetworkType = NetworkType("none", wireName = null)
    }
}

/** Something that a user may do in a room. */
public class Right internal constructor(name: String) : Named(name) {
    public companion object {
        public val PUBLISH: Right = Right("publish")
        public val REACT: Right = Right("react")
        public val HISTORY: Right = Right("history")
        public val REPORT: Right = Right("report")
        public val RETRACT_OWN: Right = Right("retract_own")
        public val MODERATE: Right = Right("moderate")
    }
}

/** Why messages are missing. */
public class GapReason internal constructor(name: String) : Named(name) {
    public companion object {
        /** History no longer has them. */
        public val TRIMMED: GapReason = GapReason("trimmed")

        /** The client fell too far behind. History may have them. */
        public val SLOW: GapReason = GapReason("slow")

        /** The room was restored or re-created, and uses its seqs again. */
        public val EPOCH: GapReason = GapReason("epoch")

        /** A sample left them out. None of them is a retraction. */
        public val SAMPLED: GapReason = GapReason("sampled")
    }
}

/** What became of a publish that failed. */
public class PublishOutcome private constructor(name: String) : Named(name) {
    public companion object {
        /** The server refused the message. */
        public val REFUSED: PublishOutcome = PublishOutcome("refused")

        /** The message was not stored, and will not be. */
        public val NOT_SENT: PublishOutcome = PublishOutcome("not_sent")

        /** The message may be stored. Publish it with the same key to find out. */
        public val UNKNOWN: PublishOutcome = PublishOutcome("unknown")
    }
}
