package im.barrage.internal

import im.barrage.Message
import im.barrage.Published
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock

/** Carries the calls of one `Room` from the app's threads to the loop. */
internal class Handle(private val rooms: Rooms, private val name: String, sampling: Fields, private val screen: Screen) {
    private val loop = rooms.loop

    // These are set by the loop's first task for this room, so every call finds them.
    private lateinit var membership: Membership
    lateinit var requests: Requests
    lateinit var history: History

    /** A repeated action must not overtake the next one, which may undo it. */
    private val moderating = Mutex()

    init {
        loop.post {
            membership = rooms.open(name, sampling, screen)
            requests = Requests(rooms, membership, screen)
            history = History(loop, requests, membership, screen)

            screen.onIncomplete = { wait -> history.refill(screen.minimum, wait) }
            history.refill(minimum = screen.recent, wait = 0)
        }
    }

    suspend fun <T> call(task: suspend Handle.() -> T): T = loop.call { task() }

    fun leave() {
        loop.post {
            history.stop()
            rooms.leave(membership, screen)
        }
    }

    fun setPaused(isPaused: Boolean) {
        loop.post {
            screen.setPaused(isPaused)
            membership.show()
        }
    }

    /** Must be called on the loop. */
    suspend fun publish(key: String, content: Fields): Published {
        val author = rooms.author
        val published = rooms.outbox.publish(name, key, content, author, requests.refusal)

        // A sample may leave the user's own message out.
        val view = membership.view
        if (published.epoch == view.reader.epoch && author.user == view.viewer.user) {
            val stored = mapOf(
                "seq" to published.seq,
                "time_ms" to published.timeMillis,
                "sender" to author.user,
                "name" to membership.session?.name,
                "text" to (published.maskedText ?: content["text"]),
            )
            val message = Message(Json((content + stored).toJsonObject()), published.epoch)
            view.screens.forEach { it.live.insert(message) }
            membership.show()
        }
        return published
    }

    /** Sends a command that changes the room, after the earlier ones are complete. */
    suspend fun change(command: String, body: Fields, feature: String? = null, isRepeatable: Boolean = true): Unit = call {
        val author = rooms.author
        val deadline = loop.now + rooms.timeout
        moderating.withLock { requests.send(command, body, feature, isRepeatable, author, deadline) {} }
    }

    suspend fun moderate(action: String, fields: Fields, reason: String = "", feature: String? = null) {
        val body = fields + mapOf("action" to action, "reason" to reason.ifEmpty { null })

        // A repeated clear would also hide what was written in between.
        change("moderate", body, feature, isRepeatable = action != "clear")
    }
}
