package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode
import im.barrage.TokenRefusedException

/** The rooms of a client, and the connection and the outbox that they share. */
internal class Rooms(
    val loop: Loop,
    transport: Transport,
    endpoints: Endpoints,
    tokenProvider: (suspend () -> String)?,
    val timeout: Long,
    private var ignored: Set<String>,
) : Connection.Listener {
    val connection = Connection(loop, transport, endpoints, tokenProvider, this)
    val outbox = Outbox(loop, connection, timeout)

    /** The author of the calls that are made now. */
    var author = Author()
        private set

    private val memberships = LinkedHashMap<String, Membership>()

    /** Whether the app has called `reconnect` since the last connection. */
    private var userMayChange = false

    /** Adds a screen to a room. All its screens share one join, with the [sampling] of the first. */
    fun open(name: String, sampling: Fields, screen: Screen): Membership {
        val membership = memberships.getOrPut(name) { Membership(loop, name, connection, sampling, RoomView { ignored }) }
        membership.add(screen)

        val stoppedBy = connection.stoppedBy
        if (stoppedBy != null) membership.lose(stoppedBy) else membership.join()
        return membership
    }

    fun leave(membership: Membership, screen: Screen) {
        val error = connection.stoppedBy?.takeIf { connection.isDisposed }
            ?: BarrageException(ErrorCode.NOT_JOINED, "${membership.name} was left; open it again")
        screen.show(membership.view.state(isJoined = false, error))
        screen.leave()

        membership.view.screens -= screen
        membership.changes.value++
        if (membership.view.screens.isNotEmpty()) return

        memberships.remove(membership.name)
        membership.close()
    }

    fun reconnect() {
        if (connection.isDisposed) return
        userMayChange = true
        author = Author()
        outbox.continueOn(null)

        // A refusal may not apply to the new token.
        memberships.values.forEach { it.refusal = null }
        connection.restart()
    }

    fun setIgnored(users: Set<String>) {
        if (users == ignored) return
        ignored = users

        for (membership in memberships.values) {
            membership.view.applyIgnored()
            membership.show()
            membership.view.refill()
        }
    }

    override fun onConnected(session: Session) {
        userMayChange = false
        if (author.user != null && author.user != session.user) author = Author()
        author.user = session.user

        memberships.values.forEach { it.connected(session) }
        outbox.continueOn(session)
    }

    override fun onDisconnected(hasFailed: Boolean) {
        for (membership in memberships.values) {
            if (hasFailed && userMayChange) membership.view.signedOut()
            membership.show()
        }
    }

    // A refused client keeps its rooms, because `reconnect` returns to them.
    override fun onClosed(error: BarrageException) {
        outbox.close(error)
        for (membership in memberships.values) {
            if (userMayChange || error is TokenRefusedException) membership.view.signedOut()
            membership.lose(error)
        }
    }

    override fun onFrame(frame: Json) {
        for (type in ROOM_PUSHES) {
            val push = frame.child(type) ?: continue
            memberships[push.string("room")]?.receive(type, push)
        }
    }

    override fun joinAll(attempt: Session?) {
        if (userMayChange) return // then the positions may be of no use
        memberships.values.forEach { it.join(attempt) }
    }

    private companion object {
        val ROOM_PUSHES = listOf("batch", "gap", "room", "presence", "reactions", "denied", "sanction")
    }
}
