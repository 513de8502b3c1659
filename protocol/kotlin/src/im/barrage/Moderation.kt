package im.barrage

import im.barrage.internal.Fields
import im.barrage.internal.Handle
import im.barrage.internal.Json
import kotlin.time.Duration

/**
 * A moderator's actions in a room. They take effect in the order of the calls. A `user` is an id, such as a message's `sender`.
 *
 * After [ErrorCode.TIMEOUT] or [ErrorCode.UNREACHABLE], an action may have taken effect.
 */
public class Moderation internal constructor(private val handle: Handle) {
    public suspend fun retract(message: Message, reason: String = ""): Unit = handle.moderate("retract", addressOf(message), reason)

    /**
     * Stops a user from publishing for [duration], which may be [Duration.INFINITE]. [purge] also removes the user's messages.
     * It replaces an earlier mute, unless that ends later and [keepLonger] is set.
     */
    public suspend fun mute(user: String, duration: Duration, reason: String = "", purge: Boolean = false, keepLonger: Boolean = false) {
        val action = if (keepLonger) "mute_at_least" else "mute"
        handle.moderate(action, sanctionOf(user, duration, purge), reason, feature = "mute_purge".takeIf { purge })
    }

    /** Like [mute], but also removes the user from the room. */
    public suspend fun ban(user: String, duration: Duration, reason: String = "", purge: Boolean = false, keepLonger: Boolean = false) {
        val action = if (keepLonger) "ban_at_least" else "ban"
        handle.moderate(action, sanctionOf(user, duration, purge), reason)
    }

    public suspend fun unmute(user: String): Unit = handle.moderate("unmute", mapOf("user" to user))

    public suspend fun unban(user: String): Unit = handle.moderate("unban", mapOf("user" to user))

    /** Removes everything that the user has written in the room so far. */
    public suspend fun purge(user: String, reason: String = ""): Unit = handle.moderate("purge", mapOf("user" to user), reason)

    /** Hides all messages from viewers. It is not repeated if the connection breaks. */
    public suspend fun clear(reason: String = ""): Unit = handle.moderate("clear", emptyMap(), reason, feature = "clear")

    /** Sets the pause between two messages of a user. [Duration.ZERO] goes back to the policy's. */
    public suspend fun setSlowMode(interval: Duration) {
        require(interval.isFinite() && !interval.isNegative()) { "interval must be finite and not negative, not $interval" }
        handle.moderate("slow", mapOf("duration_ms" to interval.inWholeMilliseconds))
    }

    public suspend fun pin(message: Message): Unit = handle.change("configure", mapOf("set" to mapOf("pinned" to addressOf(message))))

    public suspend fun unpin(): Unit = handle.change("configure", mapOf("clear" to listOf("pinned")))

    /** Returns the oldest 100 items of the review queue. [RoomState.reviewCount] has their total. */
    public suspend fun review(): List<ReviewItem> = handle.call {
        requests.send("review", emptyMap()) { it.required("review").children("items").map(::ReviewItem) }
    }

    /** Publishes a held message, or lets a reported one stay. The first decision is final: the opposite one fails with `decided`. */
    public suspend fun approve(item: ReviewItem, reason: String = ""): Unit = handle.moderate("approve", mapOf("item" to item.id), reason)

    /** Refuses a held message, or retracts a reported one. */
    public suspend fun deny(item: ReviewItem, reason: String = ""): Unit = handle.moderate("deny", mapOf("item" to item.id), reason)

    /** Like [Room.history], with only the messages of [user]. Continue while there is a [HistoryPage.next], even after an empty page. */
    public suspend fun historyOf(user: String, from: Long? = null, limit: Int = 50): HistoryPage {
        require(user.isNotEmpty()) { "user is empty" }
        return handle.call { history.page(from, limit, isForward = false, user) }
    }

    private fun sanctionOf(user: String, duration: Duration, purge: Boolean): Fields {
        // On the wire 0 means forever, which a computed duration must not become by accident.
        require(duration.inWholeMilliseconds > 0) { "duration must be positive, not $duration; use Duration.INFINITE for no end" }
        return mapOf("user" to user, "duration_ms" to duration.takeIf { it.isFinite() }?.inWholeMilliseconds, "purge" to purge)
    }
}

/** A message that waits for a moderator's decision. */
public class ReviewItem internal constructor(json: Json) {
    public val id: Long = json.long("id")

    /** Whether the filter has held the message back. Otherwise it is in the room, and members have reported it. */
    public val isHeld: Boolean = json.string("source") == "held"
    public val message: Message = json.required("message").let { Message(it, it.string("epoch")) }

    /** The reason of the first report or of the moderation hook, or else the rule that has held the message. */
    public val reason: String = json.string("reason").ifEmpty { json.string("rule") }

    /** The first ten users who reported it. */
    public val reporters: List<String> = json.strings("reporters")
}
