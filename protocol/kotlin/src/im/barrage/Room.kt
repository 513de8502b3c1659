package im.barrage

import im.barrage.internal.Fields
import im.barrage.internal.Handle
import im.barrage.internal.MAX_RECENT
import im.barrage.internal.Rooms
import im.barrage.internal.Screen
import im.barrage.internal.whenCancelled
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import okio.ByteString
import java.util.UUID

/** The settings of a [Room]. */
public class RoomOptions internal constructor() {
    /** How many earlier messages the list begins with, at most 200. */
    public var recent: Int = 50

    /** How many messages the list keeps. It keeps as many without text besides, so that those never displace chat. */
    public var keep: Int = 200

    /** Whether [RoomState.reactions] has the totals. */
    public var reactions: Boolean = false

    /**
     * A busy room is sampled at so many messages a second: 5, 10, 20 or 50. Null follows the room's policy, and 0 asks for every message.
     * If several screens have the room open, the first one decides.
     */
    public var deliverRate: Int? = null

    internal fun checked(): RoomOptions = apply {
        require(recent in 0..MAX_RECENT) { "recent must be from 0 to $MAX_RECENT, not $recent; use loadOlder for more" }
        require(keep >= 1) { "keep must be at least 1, not $keep" }
        require((deliverRate ?: 0) >= 0) { "deliverRate must be null, 0, 5, 10, 20 or 50, not $deliverRate" }
    }
}

/**
 * One screen's share of a room. It can be used, and left, before the join is complete. All its members may be used on any thread.
 *
 * Its `suspend` functions wait for a connection, and throw a [BarrageException] if they fail or time out.
 */
public class Room internal constructor(public val name: String, rooms: Rooms, options: RoomOptions, scope: CoroutineScope?, client: Job) {
    private val screen = Screen(rooms.loop, minOf(options.recent, options.keep), options.keep, options.reactions)
    private val sampling: Fields = options.deliverRate?.let { mapOf("deliver_rate" to it) } ?: mapOf("samples" to true)
    private val handle = Handle(rooms, name, sampling, screen)

    // The room is a child of its scope, and ends with the client too.
    private val lifetime = (scope ?: CoroutineScope(Job())).whenCancelled { handle.leave() }

    init {
        val subscription = client.invokeOnCompletion { leave() }
        lifetime.invokeOnCompletion { subscription.dispose() }
    }

    /** What to show, oldest first. Retracted messages and those of ignored users disappear from it, and history refills it after a gap. */
    public val messages: StateFlow<List<Message>> = screen.messages.asStateFlow()

    public val state: StateFlow<RoomState> = screen.state.asStateFlow()

    /** Each change as it happens, for overlays and notices. A collector first gets what [messages] has. It ends when the room is left. */
    public val events: Flow<RoomEvent> = screen.events

    /** The actions that need [Right.MODERATE]. */
    public val moderation: Moderation = Moderation(handle)

    /** Returns when the user is in the room, and throws if the join is refused or times out. The client keeps trying in either case. */
    public suspend fun awaitJoined() {
        handle.call { requests.awaitJoined() }
    }

    /**
     * Stores a message once, in the order of the calls, or throws a [PublishException]. It may answer the message [replyTo].
     *
     * If the caller is cancelled, the client stops retrying, but a copy that is under way may still be stored.
     */
    public suspend fun publish(
        text: String,
        replyTo: Message? = null,
        kind: String? = null,
        data: ByteString? = null,
        key: String? = null,
        traceparent: String? = null,
    ): Published {
        val content = mapOf(
            "text" to text,
            "kind" to kind,
            "data" to data,
            "reply_to" to replyTo?.seq,
            "reply_epoch" to replyTo?.epoch,
            "traceparent" to traceparent,
        )
        return handle.call { publish(key ?: "${UUID.randomUUID()}", content) }
    }

    /** Adds [count] reactions, 1 to 20. Unlike other calls, it is never repeated, and fails at once without a connection. */
    public suspend fun react(kind: String, count: Int = 1): Unit = handle.call {
        if (!screen.state.value.isJoined) throw requests.refusal ?: BarrageException(ErrorCode.UNREACHABLE, "there is no connection")
        requests.send("react", mapOf("kind" to kind, "count" to count), isRepeatable = false) {}
    }

    /** Puts a message into the moderators' review queue. */
    public suspend fun report(message: Message, reason: String = ""): Unit = handle.moderate("report", addressOf(message), reason)

    /** Removes one of the user's own messages, with [Right.RETRACT_OWN]. */
    public suspend fun retract(message: Message): Unit = handle.moderate("retract", addressOf(message))

    /**
     * While the user has scrolled back, a pause keeps new messages from pushing the old ones out of [messages]. Removals still apply.
     * Afterwards the list has the newest messages again. A pause ends by itself if removals leave few, or the list starts again.
     */
    public fun setPaused(isPaused: Boolean): Unit = handle.setPaused(isPaused)

    /** Adds up to [count] older messages to [messages]. Returns false if there are no more, or the list has grown to 2,000. */
    public suspend fun loadOlder(count: Int = 50): Boolean = handle.call { history.loadOlder(count) }

    /** Reads a page without changing [messages]: backward from the seq [from] or the newest, or [forward] from it or the oldest. */
    public suspend fun history(from: Long? = null, limit: Int = 50, forward: Boolean = false): HistoryPage =
        handle.call { history.page(from, limit, forward) }

    /** Stops all updates. The client leaves the room when its last [Room] is left. */
    public fun leave(): Unit = lifetime.cancel()
}

internal fun addressOf(message: Message): Fields = mapOf("seq" to message.seq, "epoch" to message.epoch)
