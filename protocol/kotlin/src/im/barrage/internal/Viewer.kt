package im.barrage.internal

import im.barrage.Message
import im.barrage.Right
import im.barrage.Sanction

/** A user's role and permissions in a room (protocol section 7.1). */
internal data class Rights(val role: String = "", val can: Set<Right> = emptySet(), val mute: Sanction? = null) {
    constructor(json: Json) : this(json.string("role"), json.strings("can").map(::Right).toSet(), json.child("mute")?.let(::Sanction))

    val isModerator: Boolean get() = role == "moderator" || role == "owner"

    /** A moderator's mute does not count, because it is meant for one user. */
    val isReadOnly: Boolean get() = role == "member" && Right.PUBLISH !in can && mute?.isByRights != false
}

/** Who a room's messages were delivered to, and whether another user may continue after them (protocol section 9.2). */
internal class Viewer {
    /** Null before the first join. */
    var user: String? = null

    /** Whether everything so far was the same for any read-only user. */
    var isReadOnly = true
        private set
    private var hadHistory = false

    /** Notes the rights of a reply or a push. Old edges send none. */
    fun sawRights(rights: Rights?) {
        if (rights?.isReadOnly != true) isReadOnly = false
        if (rights != null && Right.HISTORY in rights.can) hadHistory = true
    }

    /** A user's own message may be shadowed, and the user is not told. */
    fun sawMessage(message: Message) {
        if (message.sender == user) isReadOnly = false
    }

    /** Whether another user with [rights] may keep the messages and the position. */
    fun mayPassTo(rights: Rights?): Boolean = isReadOnly && rights?.isReadOnly == true && (Right.HISTORY in rights.can || !hadHistory)
}
