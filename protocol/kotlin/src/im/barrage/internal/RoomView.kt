package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.GapReason
import im.barrage.Message
import im.barrage.RoomEvent
import im.barrage.RoomState

private const val MAX_REFILL_WAIT = 3_000L

/** Applies what a room sends to each of its screens. It decides what this user may see. */
internal class RoomView(private val ignored: () -> Set<String>) : Reader.Listener {
    val screens = mutableListOf<Screen>()
    var reader = Reader(this)
        private set
    var viewer = Viewer()
        private set
    var rights = Rights()
        private set

    /** The oldest seq that history had at the last join. It may be too low, but never too high. */
    var firstKept = 0L
        private set

    private var rules = RoomRules(Json(), "")
    private var reviewCount = 0
    private var members = 0
    private var reactions = emptyMap<String, Long>()
    private var reactionsEpoch = ""
    private var hasShadows = false
    private var isSignedOut = false

    /** Collectors of events read this on their own threads. */
    @Volatile
    private var hiddenUsers = emptySet<String>()

    /** Adds a screen, which begins with what the others already have. The edge sends the recent messages only once. */
    fun add(screen: Screen) {
        screen.live.isHidden = ::isHidden

        val position = reader.seq
        val longest = screens.maxByOrNull { it.live.textCount }
        if (longest != null && position != null) {
            screen.live.copy(longest.live, screen.recent, position)
            screen.position = position
        }

        if (screens.any { it.isConcealed }) screen.conceal()
        screens += screen
    }

    fun state(isJoined: Boolean, error: BarrageException?) = RoomState(isJoined, error, rules, rights, members, reactions, reviewCount)

    fun joined(user: String, reply: Json) {
        val newRights = reply.child("rights")?.let(::Rights)
        isSignedOut = false
        viewer.user = user
        viewer.sawRights(newRights)

        setRules(reply.child("state") ?: Json(), newRights ?: Rights(reply.string("role")), reply.string("epoch"))
        members = reply.int("members")
        firstKept = reply.long("first")

        reader.joined(reply)
        revealIfCaughtUp()
    }

    fun receive(type: String, push: Json) {
        when (type) {
            "batch" -> reader.batch(push)
            "gap" -> reader.gap(push)
            "presence" -> members = push.int("members")
            "reactions" -> setReactions(push)
            "denied" -> emit(RoomEvent.Denied(push.string("key"), push.string("reason")))
            "room" -> setRules(push, rightsOf(push), reader.epoch)
        }
        revealIfCaughtUp()
    }

    /** Forgets the position. If [isUserChanged], it also forgets all that the previous user has seen. */
    fun reset(isUserChanged: Boolean) {
        reader = Reader(this)
        if (isUserChanged) {
            viewer = Viewer()
            forgetRules()
        }

        onStart(0)
        emit(RoomEvent.Reset(isUserChanged))
    }

    /** Conceals what the user has seen, because somebody else may have the device now. It is kept in case the user returns. */
    fun signedOut() {
        if (viewer.user == null || isSignedOut) return
        isSignedOut = true

        forgetRules()
        screens.forEach { it.conceal() }
        emit(RoomEvent.Reset(isUserChanged = true))
    }

    fun emit(event: RoomEvent) = screens.forEach { it.emit(event) }

    /** Lets history complete the lists that have become short. */
    fun refill(wait: Long = 0) = screens.forEach { it.onIncomplete(wait) }

    /** Notes an entry that the server has sent to this user. */
    fun saw(entry: Message) {
        viewer.sawMessage(entry)
        if (entry.isShadow) hasShadows = true
    }

    fun isHidden(entry: Message): Boolean = entry.isVisible && entry.sender in hiddenUsers

    /** Decides whose messages are hidden, after the ignored users, the user or the role have changed (protocol section 7.7). */
    fun applyIgnored() {
        val previous = hiddenUsers
        hiddenUsers = if (rights.isModerator) emptySet() else ignored().filter { it != viewer.user }.toSet()
        if (hiddenUsers == previous) return

        val added = hiddenUsers - previous
        screens.forEach { screen -> screen.restoring { screen.lists.forEach { it.regroup() } } }
        if (added.isNotEmpty() && reader.seq != null) emit(RoomEvent.Removed(null) { it.sender in added })
    }

    /** Removes what only moderators may see. */
    fun removeShadows() {
        if (!hasShadows) return
        hasShadows = false

        screens.flatMap { it.lists }.forEach { it.removeIf(Message::isShadow) }
        emit(RoomEvent.Removed(null, Message::isShadow))
    }

    override fun onEntry(entry: Message, isLive: Boolean) {
        saw(entry)
        screens.forEach { it.add(entry) }

        if (entry.isVisible && !isHidden(entry)) emit(RoomEvent.Received(entry, isLive))
        if (!entry.isRetraction) return

        // All viewers get the retraction at once, so they must not all read history at once.
        emit(RoomEvent.Removed(entry, entry::removes))
        refill(wait = between(0, MAX_REFILL_WAIT))
    }

    // A missing message may have retracted an earlier one, so the list starts again. A sample has all retractions.
    override fun onGap(gap: RoomEvent.Gap) {
        if (gap.reason != GapReason.SAMPLED) {
            onStart(0)
            emit(RoomEvent.Reset(isUserChanged = false))
        }
        emit(gap)
    }

    override fun onStart(seq: Long) = screens.forEach { it.restart(seq) }

    /** Any of the missed messages may retract a kept one, so those return only after the last of them. */
    private fun revealIfCaughtUp() {
        if (reader.isCaughtUp) screens.forEach { it.reveal() }
    }

    /** Returns null if the push leaves the rights as they are. Old edges send only a role. */
    private fun rightsOf(push: Json): Rights? =
        push.child("rights")?.let(::Rights)?.also(viewer::sawRights) ?: rights.copy(role = push.string("role")).takeIf { "role" in push }

    private fun forgetRules() {
        rights = Rights()
        rules = RoomRules(Json(), "")
        reviewCount = 0
    }

    private fun setRules(json: Json, newRights: Rights?, epoch: String) {
        rules = RoomRules(json, epoch)
        if (newRights == null) return

        rights = newRights
        reviewCount = json.child("review")?.int("waiting") ?: 0
        if (!rights.isModerator) removeShadows()
        applyIgnored()
    }

    /** Keeps the highest totals of an epoch, because an edge may be behind. */
    private fun setReactions(push: Json) {
        val known = if (push.string("epoch") == reactionsEpoch) reactions else emptyMap()
        reactionsEpoch = push.string("epoch")
        reactions = push.children("totals").associate { it.string("kind") to maxOf(it.long("total"), known[it.string("kind")] ?: 0) }
    }
}
