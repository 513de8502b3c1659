package im.barrage.internal

import im.barrage.Message
import im.barrage.RoomEvent
import im.barrage.RoomState
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.flow

private const val MAX_BACKLOG = 10_000

/** A message that has waited longer for its collector is about another scene of the video. */
private const val MAX_SCENE_DELAY = 2_000L

/** What one `Room` of the app sees of a [Membership]: its list, its state and its events. */
internal class Screen(private val loop: Loop, val recent: Int, keep: Int, val wantsReactions: Boolean) {
    private class Queued(val event: RoomEvent, val time: Long)

    val live = MessageList(keep)

    /** While the app has paused the list, a copy of it that takes no new messages. */
    private var paused: MessageList? = null
    private var countAtPause = 0

    /** A list with fewer messages is too short. In a crowd, a request from every viewer for each missing line would cost too much. */
    val minimum = (recent + 1) / 2

    val shown: MessageList get() = paused ?: live
    val lists: List<MessageList> get() = listOfNotNull(live, paused)

    /** From a sign-out until the user is back and has caught up, the list is kept but the app sees none of it. */
    var isConcealed = false
        private set

    /** The collectors lack the messages up to this seq until [reveal]. They get later ones as usual. */
    private var withheldUpTo = 0L

    val messages = MutableStateFlow(emptyList<Message>())
    val state = MutableStateFlow(RoomState())

    /** Called when the list may lack recent messages that history has, with the time to wait before reading them. */
    var onIncomplete: (Long) -> Unit = {}
    var isLeft = false
        private set

    /** The last seq that was an event. The user's own messages may be in the list before that. */
    var position = 0L

    private val pending = mutableListOf<RoomEvent>()
    private val collectors = mutableSetOf<Channel<Queued>>()

    /** Each collector begins with the list, so it misses nothing by starting late. */
    val events: Flow<RoomEvent> = flow {
        val queue = Channel<Queued>(MAX_BACKLOG)
        try {
            loop.call {
                replay(queue)
                if (isLeft) queue.close() else collectors += queue
            }
            for (queued in queue) current(queued)?.let { emit(it) }
        } finally {
            loop.post { collectors -= queue }
        }
    }

    fun add(entry: Message) {
        position = entry.seq
        live.add(entry)
        if (!entry.isVisible) paused?.add(entry)
    }

    /** Starts the list again at [seq]. That also ends a pause. */
    fun restart(seq: Long) {
        position = seq - 1
        withheldUpTo = 0
        lists.forEach { it.restart(seq) }
        paused = null
    }

    fun setPaused(isPaused: Boolean) {
        if (isPaused == (paused != null)) return
        paused = if (isPaused) live.clone() else null
        countAtPause = live.textCount
        if (!isPaused) live.shrink()
    }

    fun conceal() {
        isConcealed = true
        withheldUpTo = position
        setPaused(false)
    }

    fun reveal() {
        if (!isConcealed) return
        isConcealed = false

        val kept = live.messages.filter { it.seq <= withheldUpTo }
        withheldUpTo = 0
        if (kept.isNotEmpty()) emit(RoomEvent.Restored(kept))
    }

    /** Tells the collectors of the earlier messages that [change] adds to the list. */
    fun restoring(change: () -> Unit) {
        val before = live.messages.toSet()
        change()

        val added = live.messages.filter { it !in before && it.seq > withheldUpTo }
        if (added.isNotEmpty()) emit(RoomEvent.Restored(added))
    }

    /** Keeps an event for the next [show]. */
    fun emit(event: RoomEvent) {
        pending += event
    }

    /** Shows the app the result of a frame. The events come last, because their collectors may read the list and the state. */
    fun show(roomState: RoomState) {
        // What removals have left may be too short to scroll, so the app would never end its pause.
        if (shown.textCount == 0 || shown.textCount < minOf(minimum, countAtPause)) setPaused(false)

        messages.value = if (isConcealed) emptyList() else shown.messages
        state.value = roomState

        collectors.forEach(::deliver)
        pending.clear()
    }

    fun leave() {
        isLeft = true
        collectors.forEach { it.close() }
        collectors.clear()
    }

    private fun deliver(queue: Channel<Queued>) {
        for (event in pending) {
            // What the previous user has not seen yet is not for the next one.
            if (event is RoomEvent.Reset && event.isUserChanged) discardAll(queue)
            if (queue.trySend(Queued(event, loop.now)).isSuccess) continue

            // The collector is too slow, so it starts again from the list, which has the effect of all pending events.
            discardAll(queue)
            queue.trySend(Queued(RoomEvent.Reset(isUserChanged = false), loop.now))
            return replay(queue)
        }
    }

    private fun replay(queue: Channel<Queued>) {
        val delivered = live.messages.filter { it.seq in withheldUpTo + 1..position }.takeLast(MAX_BACKLOG / 2)
        delivered.forEach { queue.trySend(Queued(RoomEvent.Received(it, isLive = false), loop.now)) }
    }

    private fun discardAll(queue: Channel<Queued>) {
        while (queue.tryReceive().isSuccess) continue
    }

    /** Returns what is left of an event that has waited for its collector. This runs on the collector's thread. */
    private fun current(queued: Queued): RoomEvent? {
        val event = queued.event
        return when {
            event !is RoomEvent.Received -> event
            live.isHidden(event.message) -> null
            loop.now - queued.time > MAX_SCENE_DELAY -> RoomEvent.Received(event.message, isLive = false)
            else -> event
        }
    }
}
