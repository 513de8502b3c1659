package im.barrage

import im.barrage.internal.Json
import im.barrage.internal.Rights
import im.barrage.internal.RoomRules
import okio.ByteString
import kotlin.time.Duration
import kotlin.time.Duration.Companion.milliseconds

/** A room's rules and counters, and what the user may do there. */
public class RoomState internal constructor(
    /** Whether the user is in the room now. While the client reconnects, the other properties keep their last values. */
    public val isJoined: Boolean = false,
    /** Why the user is out of the room, such as a ban. The client keeps trying to return, unless the room was left. */
    public val error: BarrageException? = null,
    private val rules: RoomRules = RoomRules(Json(), ""),
    private val rights: Rights = Rights(),
    /** The number of sessions in the room. */
    public val members: Int = 0,
    /** The total of each kind of reaction, with [RoomOptions.reactions]. */
    public val reactions: Map<String, Long> = emptyMap(),
    /** For moderators: how many items wait in the review queue. */
    public val reviewCount: Int = 0,
) {
    /** The pause between two messages of a user. */
    public val slowMode: Duration get() = rules.slowMode.milliseconds

    /** The size limit for a message's text and data together. */
    public val messageBytes: Int get() = rules.messageBytes

    /** Who may publish: `everybody`, `tags` or `moderators`. */
    public val writers: String get() = rules.writers
    public val pinned: Message? get() = rules.pinned

    /** The app's own state of the room. */
    public val data: ByteString get() = rules.data

    /** `member`, `moderator` or `owner`. Empty before the join. */
    public val role: String get() = rights.role

    /** What the user may do. It is empty before the join, and while there is an [error]. */
    public val can: Set<Right> get() = if (error == null) rights.can else emptySet()

    /** The mute in force. */
    public val mute: Sanction? get() = rights.mute

    private val parts get() = listOf(isJoined, error, rules, rights, members, reactions, reviewCount)

    override fun equals(other: Any?): Boolean = other is RoomState && other.parts == parts

    override fun hashCode(): Int = parts.hashCode()

    override fun toString(): String = "RoomState(isJoined=$isJoined, error=${error?.code}, role=$role, can=$can, members=$members)"
}

/** A mute, its end, or a ban. */
public class Sanction internal constructor(private val json: Json) {
    /** `mute`, `unmute` or `ban`. */
    public val action: String = json.string("action")
    public val reason: String = json.string("reason")

    /** When it ends, in Unix milliseconds by the server's clock. Null if it has no end. */
    public val untilMillis: Long? = json.long("until_ms").takeIf { it != 0L }

    /** Whether a token or a policy caused it, rather than a moderator. */
    public val isByRights: Boolean = json.long("code") != 0L

    override fun equals(other: Any?): Boolean = other is Sanction && other.json == json

    override fun hashCode(): Int = action.hashCode()

    override fun toString(): String = "Sanction($action, $reason, $untilMillis)"
}
