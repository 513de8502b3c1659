package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ClientState
import im.barrage.ErrorCode
import im.barrage.NetworkType
import im.barrage.TokenRefusedException
import kotlinx.coroutines.flow.MutableStateFlow

private const val STABLE_AFTER = 10_000L
private const val RETIRE_TIMEOUT = 5_000L
private const val MAX_WAKE_DELAY = 200L
private const val NEEDS_TOKEN_RANGE = 42
private const val GIVE_UP_RANGE = 43

/** Keeps one current session, and replaces it when it ends, stalls or is asked to move. */
internal class Connection(
    private val loop: Loop,
    private val transport: Transport,
    private val endpoints: Endpoints,
    tokenProvider: (suspend () -> String)?,
    private val listener: Listener,
) {
    interface Listener {
        fun onConnected(session: Session)

        /** [hasFailed] is false if the client itself has ended the connection. */
        fun onDisconnected(hasFailed: Boolean)

        fun onClosed(error: BarrageException)

        fun onFrame(frame: Json)

        /** Sends the missing joins: on the current session, or behind the `connect` of [attempt]. */
        fun joinAll(attempt: Session? = null)
    }

    private val tokens: Tokens = Tokens(loop, tokenProvider, { listener.joinAll() }, onOtherUser = ::tryToken, onRefused = ::close)
    private val dialer: Dialer = Dialer(loop, endpoints, tokens, ::open, ::report)
    val heartbeat = Heartbeat(loop, Probe(loop, transport, tokens))
    private val stall: StallDetector = StallDetector(loop, heartbeat::isBackground, ::onStall)

    val state = MutableStateFlow<ClientState>(ClientState.Connecting(null))
    var session: Session? = null
        private set

    /** The previous session, while it waits for its last replies. */
    private var retiring: Session? = null
    private var resume = ""
    private var isStalled = false
    private var mustMove = false

    /** Set while the token of a refresh is the only reason to move. */
    private var retryRefresh: (() -> Unit)? = null

    /** Whether one of this client's own attempts may have replaced [session]. */
    private var isContested = false

    /** The end of a wait that the server has asked for. */
    private var notBefore = 0L

    /** The type and the identity of the network, once the app has reported them. */
    private var network: Pair<NetworkType, Any?>? = null

    /** Why the client has stopped, if it has. */
    val stoppedBy: BarrageException? get() = (state.value as? ClientState.Closed)?.error

    /** Whether the app has closed the client, which is final. */
    val isDisposed: Boolean get() = stoppedBy?.code == ErrorCode.CLOSED

    /** Why there is no connection, as the end of an error message. */
    val cause: String get() = (state.value as? ClientState.Connecting)?.error?.let { ": ${it.message}" } ?: ""

    fun setForeground(isForeground: Boolean) {
        if (heartbeat.isBackground != isForeground) return
        heartbeat.isBackground = !isForeground
        if (isForeground) wake()
    }

    fun setNetwork(type: NetworkType, id: Any?) {
        val previous = network
        network = type to id
        if (previous == network) return

        // The first report describes the network that the client already uses, or ends a time without one.
        if (previous == null) return wake()

        if (stoppedBy == null) restart()
        heartbeat.forgetNetwork()
    }

    /** Replaces the session and all attempts, or starts again after a refusal. */
    fun restart() {
        if (isDisposed) return
        dialer.stop()
        detach()?.drop()
        retiring?.drop()

        state.value = ClientState.Connecting(null)
        listener.onDisconnected(hasFailed = false)
        dialer.failures = 0
        dialer.start(notBefore - loop.now)
    }

    fun close(error: BarrageException) {
        if (isDisposed) return
        dialer.close()
        val last = detach()

        state.value = ClientState.Closed(error)
        listener.onClosed(error)
        last?.drop()
        retiring?.drop()
    }

    /** Skips the backoff, if there is one. */
    private fun wake() {
        if (session != null || stoppedBy != null || dialer.failures == 0) return

        val hinted = notBefore - loop.now
        dialer.failures = 0
        dialer.start(if (hinted > 0) hinted else between(0, MAX_WAKE_DELAY))
    }

    private fun report(error: BarrageException) {
        if (error is TokenRefusedException) return close(error)
        if (session != null) return

        state.value = ClientState.Connecting(error)
        listener.onDisconnected(hasFailed = true)
    }

    /** Opens another session after [delay], and uses this one until then. */
    private fun move(delay: Long) {
        if (!mustMove) dialer.start(delay)
        mustMove = true
    }

    private fun tryToken(retry: () -> Unit) {
        if (!mustMove) retryRefresh = retry
        move(0)
    }

    private fun open(endpoint: String, token: String): Session {
        val attempt = Session(loop, endpoint, ::onFrame, ::onEnd)
        var saidBackground = false

        fun connect(): Fields {
            isContested = true
            saidBackground = heartbeat.isBackground
            return mapOf(
                "token" to token,
                "resume" to resume,
                "if_cut_off" to if (session == null) "accept" else "refuse",
                "heartbeat" to heartbeat.hello(),
                "network" to network?.first?.wireName,
            )
        }

        // Early joins save a round trip. An attempt that competes with another attempt or with a session waits instead:
        // it may not be needed, and the positions may still advance.
        fun onOpened() {
            if (session == null && dialer.attempts.size == 1) listener.joinAll(attempt)
        }

        attempt.open(transport, ::connect, ::onOpened) { adopt(attempt, saidBackground) }
        return attempt
    }

    private fun adopt(next: Session, saidBackground: Boolean) {
        val connected = ClientState.Connected(next.endpoint, next.hello.string("region"), next.hello.string("edge"), next.user)
        resume = next.hello.string("resume")
        endpoints.learn(next.endpoint, next.hello.strings("endpoints"))
        isContested = dialer.attempts.size > 1
        dialer.succeeded(next, connected.region)

        val retireTimeout = if (isStalled) 0 else RETIRE_TIMEOUT
        retiring?.drop()
        retiring = detach()
        retiring?.retire(retireTimeout)

        session = next
        next.onSend = { command -> if (next == session && command != "ping" && next.awaitsReply) stall.sent(next) }
        tokens.attach(next)
        heartbeat.attach(next, saidBackground)

        // The rooms discard another user's messages before the app learns of the new user.
        listener.onConnected(next)
        state.value = connected
    }

    private fun detach(): Session? {
        val old = session ?: return null
        session = null
        isStalled = false
        mustMove = false
        retryRefresh = null

        if (loop.now - old.startedAt >= STABLE_AFTER) dialer.failures = 0
        dialer.resetSearch()
        stall.stop()
        tokens.attach(null)
        heartbeat.detach(old)
        return old
    }

    private fun onFrame(from: Session, frame: Json) {
        if (from != session) return
        if (isStalled && !mustMove) dialer.stop()
        isStalled = false

        stall.received(from, isBatch = "batch" in frame)
        heartbeat.receive(from, frame)

        val redirect = frame.child("reconnect")?.let(::Redirect)
        if (redirect != null) {
            endpoints.tryLast(from.endpoint)
            endpoints.prefer(redirect.endpoints)
            retryRefresh = null
            move(redirect.delay ?: 0)
        }
        listener.onFrame(frame)
    }

    private fun onStall(stalled: Session) {
        if (isStalled) return
        isStalled = true

        endpoints.prefer(stalled.hello.strings("endpoints"))
        endpoints.tryLast(stalled.endpoint)
        dialer.start()
    }

    private fun onEnd(ended: Session, error: BarrageException) {
        val wasCurrent = ended == session
        if (!wasCurrent && !dialer.attempts.remove(ended)) return
        if (wasCurrent) detach()

        val range = error.status / 100
        val replacedItself = error.code == ErrorCode.REPLACED && isContested
        if (range == GIVE_UP_RANGE && session == null && !replacedItself) return close(error)

        // The token of a refresh was refused again, but the old one still holds.
        val retry = retryRefresh
        if (retry != null && range >= NEEDS_TOKEN_RANGE) {
            retryRefresh = null
            mustMove = false
            retry()
            if (!isStalled) return dialer.stop()
        }

        val brokeOnce = wasCurrent && ended.broke && dialer.failures == 0
        if (range != NEEDS_TOKEN_RANGE && !brokeOnce) endpoints.tryLast(ended.endpoint)

        if (session != null && !dialer.isActive) return // a failback has failed
        if (session != null && error.code == ErrorCode.CUT_OFF) dialer.slowSearch()

        val hint = ended.redirect?.delay
        endpoints.prefer(ended.redirect?.endpoints.orEmpty())
        notBefore = loop.now + (hint ?: 0)
        dialer.retry(hint, isMoving = session != null)
        report(error)
    }
}
