package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode
import im.barrage.HistoryPage
import im.barrage.Message
import im.barrage.Right
import kotlinx.coroutines.Job
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock

/** Reads a room's history, for the app or into a screen's list (protocol section 6). All its functions must be called on the loop. */
internal class History(
    private val loop: Loop,
    private val requests: Requests,
    private val membership: Membership,
    private val screen: Screen,
) {
    private val view = membership.view
    private val list = screen.list

    /** Each page of the list begins where the one before has ended. */
    private val paging = Mutex()
    private var refilling: Job? = null

    private val isShort get() = list.textCount < screen.recent && list.start > view.firstKept && Right.HISTORY in view.rights.can

    /** Returns a page for the app, with tombstones in place of ignored users' messages. */
    suspend fun page(from: Long?, limit: Int, isForward: Boolean, user: String? = null): HistoryPage {
        val page = read(from, limit, isForward, user)
        return HistoryPage(page.messages.map { if (view.isHidden(it)) it.asIgnored() else it }, page.next, page.floor)
    }

    private suspend fun read(from: Long?, limit: Int, isForward: Boolean, user: String? = null): HistoryPage {
        require(limit in 1..MAX_HISTORY) { "limit must be from 1 to $MAX_HISTORY, not $limit" }
        require(from == null || from >= 1) { "from must be a seq, which is at least 1, not $from" }

        val epoch = from?.let { view.reader.epoch }
        val body = mapOf("from" to from, "epoch" to epoch, "limit" to limit, "reverse" to !isForward, "user" to user)
        return requests.send("history", body, feature = user?.let { "history_user" }) { pageOf(it.required("messages"), isForward) }
    }

    /** Adds the page before the list. Returns whether there are older messages, and the list can take them. */
    suspend fun loadOlder(limit: Int, grow: Boolean = true): Boolean = paging.withLock {
        requests.awaitJoined()
        if (!list.canGrow) return false
        if (grow) list.grow(limit)

        val generation = list.generation
        val start = list.start
        val page = try {
            read(from = start - 1, limit, isForward = false)
        } catch (error: BarrageException) {
            if (error.code != ErrorCode.TRIMMED && error.code != ErrorCode.NOT_FOUND) throw error
            null
        }

        // If the list has moved on in the meantime, the page would leave a hole in it.
        if (list.generation == generation && list.start == start) {
            list.prepend(page?.messages.orEmpty(), page?.next != null)
            membership.show()
        }
        list.canGrow
    }

    /** Fills the list up to the recent messages that the app has asked for, after a gap, or if the join has brought too few. */
    fun refill() {
        refilling?.cancel()
        refilling = loop.post {
            try {
                // If the first page is not enough, the room has many entries that are not shown.
                if (isShort) loadOlder(screen.recent - list.textCount, grow = false)
                if (isShort) loadOlder(MAX_RECENT, grow = false)
            } catch (_: BarrageException) {
                // The list stays short until the next join, or until the app loads older messages.
            }
        }
    }

    private fun pageOf(json: Json, isForward: Boolean): HistoryPage {
        val entries = json.children("messages").map { Message(it, json.string("epoch")) }.onEach(view::saw)
        val next = when {
            !json.flag("more") -> null
            "next_from" in json -> json.long("next_from")
            isForward -> entries.lastOrNull()?.seq?.plus(1)
            else -> entries.firstOrNull()?.seq?.minus(1)
        }
        return HistoryPage(entries, next, json.long("floor"))
    }
}
