package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode
import im.barrage.HistoryPage
import im.barrage.Message
import im.barrage.Right
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.Job
import kotlinx.coroutines.async
import kotlinx.coroutines.delay

/** How many pages one load reads, if they have too little to show. */
private const val MAX_PAGES = 10

/** Reads a room's history, for the app or into a screen's list (protocol section 6). All its functions must be called on the loop. */
internal class History(
    private val loop: Loop,
    private val requests: Requests,
    private val membership: Membership,
    private val screen: Screen,
) {
    private val view = membership.view
    private var loading: Deferred<Boolean>? = null
    private var refilling: Job? = null

    /** Returns a page for the app, with tombstones in place of ignored users' messages. */
    suspend fun page(from: Long?, limit: Int, isForward: Boolean, user: String? = null): HistoryPage {
        val page = read(from, limit, isForward, user)
        return HistoryPage(page.messages.map { if (view.isHidden(it)) it.asIgnored() else it }, page.next, page.floor)
    }

    /** Adds [count] older messages to the list that is shown. Calls that overlap share one load, as a scroll listener makes many. */
    suspend fun loadOlder(count: Int): Boolean {
        require(count in 1..MAX_HISTORY) { "count must be from 1 to $MAX_HISTORY, not $count" }

        val load = loading?.takeIf { it.isActive } ?: loop.scope.async {
            requests.awaitJoined()

            // A pause that begins during the load shows a copy of the list, which needs the messages too.
            do {
                val list = screen.shown
                if (list.canGrow) list.grow(count)
                extend(list, count)
            } while (screen.shown != list && screen.shown != screen.live)
            screen.shown.canGrow
        }
        loading = load
        return load.await()
    }

    /** If the list has fewer than [minimum] messages after [wait], fills it up to the recent ones that the app has asked for. */
    fun refill(minimum: Int, wait: Long) {
        val list = screen.live
        fun isShort() = list.textCount < minimum && list.start > view.firstKept && Right.HISTORY in view.rights.can
        if (!isShort() || (wait > 0 && refilling?.isActive == true)) return

        refilling?.cancel()
        refilling = loop.post {
            delay(wait)
            try {
                if (isShort()) extend(list, screen.recent - list.textCount)
            } catch (_: BarrageException) {
                // The list stays short until the next join, or until the app loads older messages.
            }
        }
    }

    fun stop() {
        refilling?.cancel()
    }

    /** Reads pages before the list until it has gained [count] messages with text. */
    private suspend fun extend(list: MessageList, count: Int) {
        var gained = 0
        for (number in 1..MAX_PAGES) {
            if (gained >= count || list.isFull || !list.canGrow) return

            // If the first page is not enough, the room has many entries that are not shown.
            val generation = list.generation
            val start = list.start
            val page = readBefore(start, limit = if (number == 1) count else MAX_RECENT)

            // If the list has moved on in the meantime, the page would leave a hole in it.
            if (list.generation != generation) return
            if (list.start != start) continue

            screen.restoring { gained += list.prepend(page?.messages.orEmpty(), page?.next != null, wanted = count - gained) }
            membership.show()
        }
    }

    /** Returns null if history has nothing before [seq]. */
    private suspend fun readBefore(seq: Long, limit: Int): HistoryPage? = try {
        read(from = seq - 1, limit, isForward = false)
    } catch (error: BarrageException) {
        if (error.code != ErrorCode.TRIMMED && error.code != ErrorCode.NOT_FOUND) throw error
        null
    }

    private suspend fun read(from: Long?, limit: Int, isForward: Boolean, user: String? = null): HistoryPage {
        require(limit in 1..MAX_HISTORY) { "limit must be from 1 to $MAX_HISTORY, not $limit" }
        require(from == null || from >= 1) { "from must be a seq, which is at least 1, not $from" }

        val epoch = from?.let { view.reader.epoch }
        val body = mapOf("from" to from, "epoch" to epoch, "limit" to limit, "reverse" to !isForward, "user" to user)
        return requests.send("history", body, feature = user?.let { "history_user" }) { pageOf(it.required("messages"), isForward) }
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
