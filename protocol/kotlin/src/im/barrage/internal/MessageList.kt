package im.barrage.internal

import im.barrage.Message
import java.util.TreeMap

/** How many retractions and tombstones are remembered. A page of history or an acknowledgement may be older than those. */
private const val MAX_REMOVALS = 1_000

/** The most messages that reading older ones lets a list grow to. */
private const val MAX_GROWTH = 2_000

/** The messages that one screen shows of a room. */
internal class MessageList(private val keep: Int) {
    // Messages without text have their own quota, so that they never displace chat.
    private val texts = TreeMap<Long, Message>()
    private val others = TreeMap<Long, Message>()
    private val removals = ArrayDeque<Message>()
    private var capacity = keep
    private var snapshot: List<Message>? = null

    /** The list has all that it should show from this seq on. It is 0 before the join, and 1 if there is nothing older. */
    var start = 0L
        private set

    /** Grows when the list starts again, so that history that was requested before does not enter it. */
    var generation = 0
        private set

    val textCount: Int get() = texts.size

    val canGrow: Boolean get() = start > 1 && texts.size < maxOf(keep, MAX_GROWTH)

    val messages: List<Message> get() = snapshot ?: (texts.values + others.values).sortedBy { it.seq }.also { snapshot = it }

    fun restart(seq: Long) {
        removeIf { true }
        removals.clear()
        capacity = keep
        start = seq
        generation++
    }

    /** Starts with the newest [count] messages of [other]. */
    fun copy(other: MessageList, count: Int, position: Long) {
        val newest = other.messages.takeLast(count)
        restart(if (newest.size == other.messages.size) other.start else minOf(newest.firstOrNull()?.seq ?: Long.MAX_VALUE, position + 1))
        removals += other.removals
        newest.forEach(::add)
    }

    /** Adds the next entry of the log. It replaces what an acknowledgement has put in its place. */
    fun add(entry: Message) {
        if (!entry.isVisible) return remove(entry)

        (if (entry.text.isEmpty()) others else texts)[entry.seq] = entry
        snapshot = null
        trim()
    }

    /** Adds a message that did not come in the order of the log, and so may have been removed since. */
    fun insert(message: Message) {
        val isKnown = message.seq in texts || message.seq in others
        if (message.isVisible && !isKnown && message.seq >= start && removals.none { it.removes(message) }) add(message)
    }

    /** Makes room for a page of [count] older messages, and for as many new ones that arrive while it is read. */
    fun grow(count: Int) {
        capacity = maxOf(capacity, texts.size + 2 * count)
    }

    /** Adds the entries before [start], which are in the order of the log. */
    fun prepend(entries: List<Message>, hasMore: Boolean) {
        val isCleared = entries.any { it.purgesAll }
        start = if (hasMore && !isCleared) entries.firstOrNull()?.seq ?: start else 1

        val retractions = entries.filter { it.isRetraction }
        entries.filter { entry -> retractions.none { it.removes(entry) } }.forEach(::insert)
    }

    fun removeIf(isRemoved: (Message) -> Boolean) {
        if (texts.values.removeAll(isRemoved) or others.values.removeAll(isRemoved)) snapshot = null
    }

    private fun remove(entry: Message) {
        removeIf(entry::removes)
        removals += entry
        if (removals.size > MAX_REMOVALS) removals.removeAt(0)

        if (entry.purgesAll) {
            start = 1
            generation++
        }
    }

    private fun trim() {
        if (others.size > capacity) others.remove(others.firstKey())
        if (texts.size <= capacity) return

        start = texts.firstKey() + 1
        texts.headMap(start).clear()
        others.headMap(start).clear()
    }
}
