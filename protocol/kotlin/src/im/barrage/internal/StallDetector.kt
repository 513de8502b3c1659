package im.barrage.internal

private const val REPLY_WAIT = 2_000L
private const val BUSY_WINDOW = 5_000L
private const val BUSY_STEP = 500L
private const val MIN_SILENCE = 1_500L
private const val MAX_SILENCE = 2_500L
private const val PING_BURST = 5
private const val PING_INTERVAL = 30_000L
private const val STEADY_FLOW = 10_000L
private const val MIN_TIMEOUT = 1_000L
private const val MAX_TIMEOUT = 32_000L
private const val TIMEOUT_RESET = 120_000L
private const val LONG_AGO = -TIMEOUT_RESET

/** Notices a silent edge before the heartbeat does, when a reply is missing or a busy room goes quiet (protocol sections 8.3 and 8.4). */
internal class StallDetector(private val loop: Loop, private val isBackground: () -> Boolean, private val onStall: (Session) -> Unit) {
    private val reply = Alarm(loop)
    private val quiet = Alarm(loop)
    private val pong = Alarm(loop)
    private var lastBatchAt = LONG_AGO
    private var earlierBatchAt = LONG_AGO
    private var flowSince = 0L
    private var timeouts = 0
    private var timedOutAt = LONG_AGO

    /** From when the token bucket allows a ping. */
    private var allowedAt = LONG_AGO

    /** Records that a command was sent. */
    fun sent(session: Session) {
        if (!reply.isSet) reply.set(REPLY_WAIT) { checkReply(session) }
    }

    /** Records that a frame has arrived. */
    fun received(session: Session, isBatch: Boolean) {
        pong.cancel()
        if (session.awaitsReply) sent(session) else reply.cancel()

        val now = loop.now
        if (!isBatch || now - lastBatchAt < BUSY_STEP) return

        if (now - lastBatchAt >= MIN_SILENCE) flowSince = now
        if (now - flowSince >= STEADY_FLOW) allowedAt = minOf(allowedAt, now)
        if (now - earlierBatchAt <= BUSY_WINDOW) checkQuiet(session, between(MIN_SILENCE, MAX_SILENCE))
        earlierBatchAt = lastBatchAt
        lastBatchAt = now
    }

    fun stop() {
        reply.cancel()
        quiet.cancel()
        pong.cancel()
    }

    private fun checkReply(session: Session) {
        if (!session.awaitsReply) return

        val wait = session.receivedAt + REPLY_WAIT - loop.now
        if (wait > 0) reply.set(wait) { checkReply(session) } else ping(session)
    }

    private fun checkQuiet(session: Session, silence: Long) {
        val wait = maxOf(session.receivedAt + silence, allowedAt) - loop.now
        if (wait > 0) return quiet.set(wait) { checkQuiet(session, silence) }
        if (isBackground()) return

        allowedAt = maxOf(allowedAt, loop.now - (PING_BURST - 1) * PING_INTERVAL) + PING_INTERVAL
        ping(session)
    }

    private fun ping(session: Session) {
        if (pong.isSet) return
        if (loop.now - timedOutAt > TIMEOUT_RESET) timeouts = 0

        session.send("ping")
        pong.set(backoff(MIN_TIMEOUT, MAX_TIMEOUT, timeouts)) {
            timeouts++
            timedOutAt = loop.now
            onStall(session)
        }
    }
}
