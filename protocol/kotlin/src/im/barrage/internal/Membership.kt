package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode
import im.barrage.RoomEvent
import im.barrage.Sanction
import kotlinx.coroutines.flow.MutableStateFlow

/** How often a join is retried after `future`. The edge may only be behind. */
private const val FUTURE_RETRIES = 6

/** Keeps the client in one room, across sessions, bans and users. */
internal class Membership(
    private val loop: Loop,
    val name: String,
    private val connection: Connection,
    private val sampling: Fields,
    val view: RoomView,
) {
    /** Why the user is out of the room. */
    var refusal: BarrageException? = null

    /** The current session, if it is in the room. */
    val session: Session? get() = joined?.takeIf { it == connection.session }

    /** Grows whenever [session] or [refusal] may have changed. */
    val changes = MutableStateFlow(0L)

    private val retry = Alarm(loop)

    /** The session that has been sent a join, and the one that has accepted it. */
    private var asked: Session? = null
    private var joined: Session? = null
    private var failures = 0
    private var futures = 0
    private var isClosed = false

    fun add(screen: Screen) {
        val wasWatching = view.screens.any { it.wantsReactions }
        view.add(screen)
        if (screen.wantsReactions && !wasWatching) session?.let { watchReactions(it, failures = 0) }
        show()
    }

    /** Continues on a new session, which may have another user. */
    fun connected(next: Session) {
        // For a read-only user, the reply to the join decides.
        if (isNewUser(next) && !view.viewer.isReadOnly) resetUser()
        join()
        show()
    }

    /** Joins on [attempt] or the current session, unless that is done or under way. */
    fun join(attempt: Session? = null) {
        val target = attempt ?: connection.session
        if (target == null || target == asked || isClosed) return
        retry.cancel()
        asked = target

        val since = view.reader.seq
        val position = when (since) {
            null -> mapOf("recent" to view.screens.maxOf { it.recent })
            else -> mapOf("epoch" to view.reader.epoch, "since" to since)
        }
        val body = position + sampling + ("room" to name)
        checkSize(body)?.let { return lose(it) }

        target.send("join", body, onError = { if (target == asked && !target.hasEnded) refused(target, it) }) { frame ->
            // An older edge refuses to leave a room while the join is pending.
            if (isClosed && !target.isLeaving(name)) target.leave(name)
            if (target == asked) accepted(target, frame.required("joined"), hasResumed = since != null)
        }
    }

    fun receive(type: String, push: Json) {
        val current = session ?: return
        if (type == "sanction") sanctioned(current, Sanction(push)) else view.receive(type, push)

        show()
        if (type == "gap") view.refill()
    }

    /** Passes the lists and the state to the app. */
    fun show() {
        val state = view.state(isJoined = session != null, refusal)
        view.screens.forEach { it.show(state) }
        changes.value++
    }

    /** The user is out of the room. Only [join] tries again. */
    fun lose(error: BarrageException) {
        asked = null
        joined = null
        retry.cancel()

        view.removeShadows()
        if (refusal == null) view.emit(RoomEvent.Lost(error))
        refusal = error
        show()
    }

    fun close() {
        isClosed = true
        retry.cancel()

        // Without a session, the join may have been sent on an attempt.
        if (connection.session == null || asked == connection.session) asked?.leave(name)
        asked = null
        joined = null
    }

    private fun isNewUser(next: Session): Boolean = view.viewer.user != null && view.viewer.user != next.user

    private fun resetUser() {
        futures = 0
        view.reset(isUserChanged = true)
    }

    private fun accepted(current: Session, reply: Json, hasResumed: Boolean) {
        val isNewUser = isNewUser(current)
        if (isNewUser && !view.viewer.mayPassTo(reply.child("rights")?.let(::Rights))) resetUser()

        // The join has named the previous user's position, so start again.
        if (hasResumed && view.reader.seq == null) {
            current.leave(name)
            asked = null
            join()
            return show()
        }

        view.joined(current.user, reply)
        joined = current
        failures = 0
        futures = 0
        refusal = null

        if (view.screens.any { it.wantsReactions }) watchReactions(current, failures = 0)
        show()
        view.refill()
    }

    private fun watchReactions(current: Session, failures: Int) {
        current.send("watch_reactions", mapOf("room" to name), onError = {
            if (current == session) retry.set(backoff(between(500, 1_000), 300_000, failures)) { watchReactions(current, failures + 1) }
        })
    }

    private fun sanctioned(current: Session, sanction: Sanction) {
        view.emit(RoomEvent.Sanctioned(sanction))
        if (sanction.action != "ban") return

        val message = "removed from $name: ${sanction.reason}"
        val hasLostRights = sanction.isByRights && sanction.untilMillis == null
        val code = if (hasLostRights) ErrorCode.FORBIDDEN else ErrorCode.BANNED
        refused(current, BarrageException(code, message, sanction = sanction.takeUnless { hasLostRights }))
    }

    private fun refused(current: Session, error: BarrageException) {
        asked = null
        joined = null
        if (error.code == ErrorCode.FUTURE && ++futures > FUTURE_RETRIES) {
            view.reset(isUserChanged = false)
            show()
        }

        // `already_joined`: an older edge has not finished a join that was given up.
        if (error.isTemporary || error.code == ErrorCode.FUTURE || error.code == ErrorCode.ALREADY_JOINED) {
            val wait = error.retryAfter?.inWholeMilliseconds ?: backoff(200, 2_000, failures++)
            return retry.set(wait + between(0, 500)) { join() }
        }

        if (isNewUser(current)) resetUser()
        lose(error)

        // No push announces that a ban was lifted.
        val wait = backoff(1_000, 15_000, failures++) * between(80, 100) / 100
        val banLeft = (error.sanction?.untilMillis ?: 0) - current.serverTime
        retry.set(if (banLeft > 0) minOf(wait, banLeft + between(0, 250)) else wait) { join() }
    }
}
