package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode

/** Whoever was signed in when the app made a call. A call that waits for a connection is never sent in another user's name. */
internal class Author {
    /** Null until a connection has named the user. */
    var user: String? = null

    /** Returns an error unless [session] is this author's. */
    fun check(session: Session?): BarrageException? = when (user) {
        null -> BarrageException(ErrorCode.USER_CHANGED, "reconnect was called again before the author had connected")
        session?.user -> null
        else -> BarrageException(ErrorCode.USER_CHANGED, "$user made the call, but the user is now ${session?.user}")
    }
}
