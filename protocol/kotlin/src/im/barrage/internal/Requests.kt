package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.withTimeoutOrNull

/** Sends the commands of one screen, other than publishes. All its functions must be called on the loop. */
internal class Requests(private val rooms: Rooms, private val membership: Membership, private val screen: Screen) {
    private val loop = rooms.loop

    /** Why the screen cannot use the room. */
    val refusal: BarrageException? get() = if (screen.isLeft) screen.state.value.error else membership.refusal

    /** Waits until the user is in the room. */
    suspend fun awaitJoined(): Session = until(loop.now + rooms.timeout, "join") { awaitSession() }

    /**
     * Waits until the user is in the room, sends a command, and returns what [read] makes of the reply.
     * After a temporary error it sends the command again, if [isRepeatable]. The edge must list [feature].
     */
    suspend fun <T : Any> send(
        command: String,
        body: Fields,
        feature: String? = null,
        isRepeatable: Boolean = true,
        author: Author = rooms.author,
        deadline: Long = loop.now + rooms.timeout,
        read: (Json) -> T,
    ): T {
        val fields = body + ("room" to membership.name)
        checkSize(fields)?.let { throw it }

        var failures = 0
        while (true) {
            val session = until(deadline, command) { awaitSession() }
            (author.check(session) ?: session.checkFeature(feature))?.let { throw it }

            try {
                return until(deadline, command) { exchange(session, command, fields, read) }
            } catch (error: BarrageException) {
                val wait = error.retryAfter?.inWholeMilliseconds ?: backoff(between(100, 200), 2_000, failures++)
                if (!isRepeatable || !error.isTemporary || loop.now + wait >= deadline) throw error
                if (refusal == null) delay(wait)
            }
        }
    }

    private suspend fun awaitSession(): Session {
        while (true) {
            refusal?.let { throw it }
            membership.session?.let { return it }

            val seen = membership.changes.value
            membership.changes.first { it != seen }
        }
    }

    private suspend fun <T : Any> exchange(session: Session, command: String, fields: Fields, read: (Json) -> T): T {
        val reply = CompletableDeferred<T>()
        session.send(command, fields, onError = { reply.completeExceptionally(it) }) { frame ->
            // A session that is being replaced may still answer for the previous user.
            if (session.user == membership.view.viewer.user) {
                reply.complete(read(frame))
            } else {
                reply.completeExceptionally(BarrageException(ErrorCode.USER_CHANGED, "the user has changed during $command"))
            }
        }
        return reply.await()
    }

    // A TimeoutCancellationException would end the caller's coroutine without a trace.
    private suspend fun <T : Any> until(deadline: Long, command: String, task: suspend () -> T): T {
        val result = withTimeoutOrNull(deadline - loop.now) { task() }

        // Unlike the timer, the deadline includes the time in which the device has slept.
        if (result != null && loop.now <= deadline) return result
        throw BarrageException(ErrorCode.TIMEOUT, "$command in ${membership.name} took over ${rooms.timeout} ms${rooms.connection.cause}")
    }
}
