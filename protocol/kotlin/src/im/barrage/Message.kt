package im.barrage

import im.barrage.internal.Json
import im.barrage.internal.toJsonObject
import okio.ByteString

/** An entry of a room's log. Its [epoch] changes when the room is restored or re-created. */
public class Message internal constructor(private val json: Json, public val epoch: String) {
    /** Counts from 1 in each [epoch]. */
    public val seq: Long = json.long("seq")

    /** Identifies the message in its room, for example as the key of a list's item. */
    public val id: String get() = "$epoch/$seq"

    /** When it was stored, in Unix milliseconds. */
    public val timeMillis: Long = json.long("time_ms")

    /** The sender's user id. */
    public val sender: String = json.string("sender")

    /** The sender's display name, or [sender] if there is none. */
    public val name: String = json.string("name").ifEmpty { sender }

    /** The app's type of message. Empty means plain text. */
    public val kind: String = json.string("kind")
    public val text: String = json.string("text")
    public val data: ByteString = json.bytes("data")
    public val profile: Profile? = json.child("profile")?.let(::Profile)
    public val isFromModerator: Boolean = json.flag("moderator")

    /** Whether the back end published it. Trust a paid message only if so. */
    public val isFromBackEnd: Boolean = json.flag("back_end")

    /** Whether only its sender and the moderators get it. Only moderators are told. */
    public val isShadow: Boolean = json.flag("shadow")

    /** The [seq] of the message that this one answers. */
    public val replyTo: Long? = json.long("reply_to").takeIf { it != 0L }

    /** In history: why the content is missing, such as `retracted` or `ignored`. */
    public val gone: String? = json.string("gone").ifEmpty { null }

    private val retracts = json.long("retracts")
    private val purge = json.string("purge")
    internal val isRetraction = retracts != 0L || purge.isNotEmpty()
    internal val purgesAll = purge == "*"

    /** False for tombstones and retractions, which only history has. */
    public val isVisible: Boolean get() = gone == null && !isRetraction

    /** Whether this is the tombstone of [other], or a retraction that applies to it. */
    internal fun removes(other: Message): Boolean = when {
        other.epoch != epoch -> false
        other.seq >= seq -> other.seq == seq
        else -> other.seq == retracts || purgesAll || (purge.isNotEmpty() && purge == other.sender)
    }

    internal fun asIgnored(): Message =
        Message(Json(mapOf("seq" to seq, "time_ms" to timeMillis, "sender" to sender, "gone" to "ignored").toJsonObject()), epoch)

    override fun equals(other: Any?): Boolean = other is Message && other.seq == seq && other.epoch == epoch && other.json == json

    override fun hashCode(): Int = id.hashCode()

    override fun toString(): String = "Message($id, $sender, ${gone ?: text})"
}

/** How to display a sender. */
public class Profile internal constructor(json: Json) {
    public val badges: List<String> = json.strings("badges")

    /** `#rrggbb`. */
    public val color: String? = json.string("color").ifEmpty { null }

    /** A URL or a path. */
    public val avatar: String? = json.string("avatar").ifEmpty { null }
}

/** Confirms that a message is stored. */
public class Published internal constructor(json: Json) {
    public val epoch: String = json.string("epoch")
    public val seq: Long = json.long("seq")
    public val timeMillis: Long = json.long("time_ms")

    /** Whether an earlier attempt had already stored it. */
    public val isDuplicate: Boolean = json.flag("duplicate")

    /** The text that readers got, if the filter changed it. */
    public val maskedText: String? = if (json.string("verdict") == "mask") json.string("text") else null
}

/** A part of a room's history. */
public class HistoryPage internal constructor(
    /** Oldest first. Show only those that are [Message.isVisible]. */
    public val messages: List<Message>,
    /** The `from` of the next page in the direction of reading, or null at the end. */
    public val next: Long?,
    /** For a moderator who may read what a clearing has hidden: viewers see no message before this seq. Otherwise 0. */
    public val floor: Long,
)
