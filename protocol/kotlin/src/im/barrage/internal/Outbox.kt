package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode
import im.barrage.PublishException
import im.barrage.PublishOutcome
import im.barrage.Published
import kotlinx.coroutines.CompletableDeferred

/** Errors after which the message may still have been stored. */
private val INCONCLUSIVE = setOf(ErrorCode.UNREACHABLE, ErrorCode.UNAVAILABLE, ErrorCode.TIMEOUT, ErrorCode.DRAINING)

/** How many keys of publishes with an unknown outcome are remembered. */
private const val MAX_KEYS_IN_DOUBT = 1_000

/** Retries publishes under their keys, in order (protocol section 5). */
internal class Outbox(private val loop: Loop, private val connection: Connection, private val timeout: Long) {
    private inner class Publish(val room: String, val key: String, val body: Fields, val author: Author) {
        val deadline = loop.now + timeout
        val result = CompletableDeferred<Published>()
        val alarm = Alarm(loop)
        var lastError: String? = null
        var isInFlight = false
        var mayBeStored = key in keysInDoubt
    }

    /** The numbering and the window of one room on one session. */
    private inner class Lane {
        val pause = Alarm(loop)
        var order = 0
        var inFlight = 0
        var window = MAX_OUTSTANDING
        var refusals = 0

        /** After a temporary error, nothing is sent until all replies are in. */
        var isDraining = false

        val isReady: Boolean get() = !isDraining && !pause.isSet && inFlight < window
    }

    private val pending = LinkedHashSet<Publish>()
    private val lanes = HashMap<String, Lane>()

    /** The keys of the last publishes that ended with an unknown outcome, oldest first. The refusal of a retry does not settle that. */
    private val keysInDoubt = LinkedHashSet<String>()
    private var session: Session? = null
    private var inFlight = 0
    private var limit = 0

    /** Stores a message, or fails with [refusal]. If the caller is cancelled, no further copy is sent. */
    suspend fun publish(room: String, key: String, content: Fields, author: Author, refusal: BarrageException?): Published {
        val publish = Publish(room, key, content + mapOf("room" to room, "key" to key), author)
        val error = refusal ?: checkSize(publish.body) ?: checkSpace()
        if (error != null) {
            fail(publish, error)
        } else {
            pending += publish
            publish.alarm.set(timeout) { expire(publish) }
            flush()
        }

        try {
            return publish.result.await()
        } finally {
            fail(publish, BarrageException(ErrorCode.CLOSED, "the call was cancelled"))
        }
    }

    /** Continues on a new session, or without one after the app has changed the user. */
    fun continueOn(next: Session?) {
        for (publish in pending.toList()) {
            val isDecided = next != null || publish.author.user == null
            if (isDecided) publish.author.check(next)?.let { fail(publish, it) }
        }

        if (next == null) return
        limit = next.hello.child("limits")?.int("outstanding", MAX_OUTSTANDING) ?: MAX_OUTSTANDING
        flush()
    }

    fun close(error: BarrageException) {
        resetLanes()
        pending.toList().forEach { fail(it, error) }
    }

    private fun checkSpace(): BarrageException? {
        if (pending.size < MAX_OUTSTANDING) return null
        return BarrageException(ErrorCode.OVERLOADED, "$MAX_OUTSTANDING publishes are pending; wait for some of them")
    }

    private fun resetLanes() {
        lanes.values.forEach { it.pause.cancel() }
        lanes.clear()
    }

    private fun flush() {
        val current = connection.session ?: return
        if (current != session) {
            if (inFlight > 0) return // two sessions at once could reorder messages
            session = current
            resetLanes()
        }

        for (publish in pending.filter { !it.isInFlight }) {
            if (inFlight >= limit) return
            val lane = lanes.getOrPut(publish.room) { Lane() }
            if (lane.isReady) send(current, lane, publish)
        }
    }

    private fun send(current: Session, lane: Lane, publish: Publish) {
        // Timers stop while a device sleeps, but the server still forgets the key.
        val left = publish.deadline - loop.now
        if (left <= 0) return expire(publish)

        val feature = "reply_to".takeIf { publish.body[it] != null }
        val refusal = publish.author.check(current) ?: current.checkFeature(feature)
        if (refusal != null) return fail(publish, refusal)

        val order = ++lane.order
        publish.isInFlight = true
        lane.inFlight++
        inFlight++

        fun answered(published: Published?, error: BarrageException?) {
            publish.isInFlight = false
            lane.inFlight--
            inFlight--

            if (error != null && error.isTemporary) {
                if (error.code in INCONCLUSIVE) publish.mayBeStored = true
                if (current == connection.session) rewind(lane, order, publish, error)
            } else {
                lane.window++
                lane.refusals = 0
                if (error != null) fail(publish, error, PublishOutcome.REFUSED)
                if (published != null && settle(publish)) publish.result.complete(published)
            }

            if (lane.inFlight == 0) lane.isDraining = false
            flush()
        }

        val body = publish.body + mapOf("order" to order, "timeout_ms" to left)
        current.send("publish", body, onError = { answered(null, it) }) { answered(Published(it.required("published")), null) }
    }

    private fun rewind(lane: Lane, order: Int, publish: Publish, error: BarrageException) {
        if (order > lane.order) return // an earlier publish is the cause
        lane.order = order - 1
        lane.window = 1
        lane.isDraining = true
        publish.lastError = ": ${error.message}"

        val hint = error.retryAfter?.inWholeMilliseconds
        if (hint != null && loop.now + hint >= publish.deadline) return fail(publish, error, PublishOutcome.REFUSED)

        val wait = hint ?: backoff(100, 1_000, lane.refusals++)
        lane.pause.set(wait + between(0, minOf(wait, 500))) { flush() }
    }

    private fun expire(publish: Publish) =
        fail(publish, BarrageException(ErrorCode.PUBLISH_TIMEOUT, "not confirmed in $timeout ms${publish.lastError ?: connection.cause}"))

    /** Returns whether the publish still needs its result. */
    private fun settle(publish: Publish): Boolean {
        pending -= publish
        publish.alarm.cancel()
        return !publish.result.isCompleted
    }

    private fun fail(publish: Publish, error: BarrageException, outcome: PublishOutcome = PublishOutcome.NOT_SENT) {
        if (!settle(publish)) return

        val isUnknown = publish.isInFlight || publish.mayBeStored
        if (isUnknown) keysInDoubt += publish.key
        if (keysInDoubt.size > MAX_KEYS_IN_DOUBT) keysInDoubt -= keysInDoubt.first()

        publish.result.completeExceptionally(PublishException(error, publish.key, if (isUnknown) PublishOutcome.UNKNOWN else outcome))
    }
}
