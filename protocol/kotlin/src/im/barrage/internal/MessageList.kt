package im.barrage.internal

import im.barrage.Message
import java.util.TreeMap

/** How many retractions and tombstones are remembered. A page of history or an acknowledgement may be older than those. */
private const val MAX_REMOVALS = 1_000

/** The most messages that reading older ones lets a list grow to. */
private const val MAX_GROWTH = 2_000

/** The messages that one screen shows of a room. */
internal class MessageList(private val keep: Int) {
    /** Whether a message is an ignored user's. Call [regroup] when the answer may have changed. */
    var isHidden: (Message) -> Boolean = { false }

    // Each group has its own quota, so that what is not shown never displaces chat.
    private val texts = TreeMap<Long, Message>()
    private val others = TreeMap<Long, Message>()
    private val hidden = TreeMap<Long, Message>()
    private val groups = listOf(texts, others, hidden)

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

    val isFull: Boolean get() = texts.size >= capacity

    val canGrow: Boolean get() = start > 1 && texts.size < maxOf(keep, MAX_GROWTH)

    val messages: List<Message> get() = snapshot ?: (texts.values + others.values).sortedBy { it.seq }.also { snapshot = it }

    fun restart(seq: Long) {
        removeIf { true }
        removals.clear()
        capacity = keep
        start = seq
        generation++
    }

    /** Returns a list with the same content. */
    fun clone(): MessageList = MessageList(capacity).also { result ->
        result.isHidden = isHidden
        result.copy(this, Int.MAX_VALUE, position = 0)
    }

    /** Starts with the newest [count] messages of [other], which has read up to [position]. */
    fun copy(other: MessageList, count: Int, position: Long) {
        val first = other.texts.keys.toList().takeLast(count).firstOrNull() ?: (position + 1)
        restart(if (count > other.textCount) other.start else minOf(first, position + 1))
        removals += other.removals
        other.all().forEach(::insert)
    }

    fun regroup() {
        val all = all()
        removeIf { true }
        all.forEach(::add)
    }

    /** Adds the next entry of the log. It replaces what an acknowledgement has put in its place. */
    fun add(entry: Message) {
        if (!entry.isVisible) return remove(entry)

        val group = when {
            isHidden(entry) -> hidden
            entry.text.isEmpty() -> others
            else -> texts
        }
        group[entry.seq] = entry
        snapshot = null
        if (group.size <= capacity) return

        val oldest = group.firstKey()
        group.remove(oldest)
        if (group === texts) {
            start = oldest + 1
            groups.forEach { it.headMap(start).clear() }
        }
    }

    /** Adds a message that did not come in the order of the log, and so may have been removed since. */
    fun insert(message: Message) {
        val isNew = message.seq >= start && groups.none { message.seq in it }
        if (message.isVisible && isNew && removals.none { it.removes(message) }) add(message)
    }

    /** Makes room for a page of [count] older messages, and for as many new ones that arrive while it is read. */
    fun grow(count: Int) {
        capacity = maxOf(capacity, texts.size + 2 * count)
    }

    fun shrink() {
        capacity = keep
        regroup()
    }

    /** Adds the entries before [start], which are in the order of the log, up to [wanted] with text. Returns how many of those it added. */
    fun prepend(entries: List<Message>, hasMore: Boolean, wanted: Int): Int {
        val before = texts.size
        for (entry in entries.asReversed()) {
            if (texts.size - before >= wanted || isFull) return texts.size - before

            start = entry.seq
            if (entry.isRetraction) remove(entry) else insert(entry)
            if (entry.purgesAll) break
        }

        if (!hasMore) start = 1
        return texts.size - before
    }

    fun removeIf(isRemoved: (Message) -> Boolean) {
        for (group in groups) {
            if (group.values.removeAll(isRemoved)) snapshot = null
        }
    }

    private fun all(): List<Message> = groups.flatMap { it.values }.sortedBy { it.seq }

    private fun remove(entry: Message) {
        removeIf(entry::removes)
        removals += entry
        if (removals.size > MAX_REMOVALS) removals.removeAt(0)

        if (entry.purgesAll) {
            start = 1
            generation++
        }
    }
}
