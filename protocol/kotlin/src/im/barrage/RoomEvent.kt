package im.barrage

/** Something that happened in a room. Later versions may add events, so a `when` needs an `else`. */
public abstract class RoomEvent internal constructor() {
    override fun toString(): String = when (this) {
        is Received -> "Received($message)"
        is Gap -> "Gap($first, $last, $reason)"
        is Sanctioned -> "Sanctioned($sanction)"
        is Lost -> "Lost(${error.code})"
        else -> javaClass.simpleName
    }

    /**
     * A message to show. Each comes once, in order.
     * It is not [isLive] if it was published before the client joined or resumed, or has waited over two seconds for its collector.
     */
    public class Received internal constructor(public val message: Message, public val isLive: Boolean) : RoomEvent()

    /**
     * Earlier messages must no longer be shown. If a moderator has removed them, [retraction] is that entry of the log, and its text is
     * the reason. It is null if their sender is now ignored, or if only moderators may see them.
     */
    public class Removed internal constructor(public val retraction: Message?, private val test: (Message) -> Boolean) : RoomEvent() {
        /** Whether [message] is one of them. */
        public fun removes(message: Message): Boolean = test(message)
    }

    /** Earlier [messages] have entered the list, from history, because their sender is no longer ignored, or as the user is back. */
    public class Restored internal constructor(public val messages: List<Message>) : RoomEvent()

    /** The messages from [first] to [last] will not arrive. With [GapReason.EPOCH] their number is not known, and [last] is 0. */
    public class Gap internal constructor(
        public val epoch: String,
        public val first: Long,
        public val last: Long,
        public val reason: GapReason,
    ) : RoomEvent()

    /** All earlier messages must no longer be shown: the user has changed or may have, or some may have been removed unnoticed. */
    public class Reset internal constructor(public val isUserChanged: Boolean) : RoomEvent()

    /** The user was muted, unmuted or banned. */
    public class Sanctioned internal constructor(public val sanction: Sanction) : RoomEvent()

    /** The user's held message with this [key] will not be published. */
    public class Denied internal constructor(public val key: String, public val reason: String) : RoomEvent()

    /** The user is out of the room, as [RoomState.error] now says. */
    public class Lost internal constructor(public val error: BarrageException) : RoomEvent()
}
