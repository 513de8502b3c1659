package im.barrage.internal

/** Answers heartbeats, detects a dead connection, and reports how it ended (protocol sections 8.1 and 8.2). */
internal class Heartbeat(private val loop: Loop, private val probe: Probe) {
    /** The fields of a frame replace those of the [earlier] policy. */
    private class Policy(json: Json = Json(), earlier: Policy? = null) {
        val interval: Long = json.long("interval_ms", earlier?.interval ?: 0)
        val timeout: Long = json.long("timeout_ms", earlier?.timeout ?: 0)
        val watchdog: Long = json.long("watchdog_ms", earlier?.watchdog ?: 0)
        val cut: Long = json.long("cut_ms", earlier?.cut ?: 0)
        val server: String = json.string("server", earlier?.server ?: "")
        var memory: Json? = json.child("memory") ?: earlier?.memory
        val isAdaptive = watchdog > 0
    }

    private val watchdog = Alarm(loop)
    private var session: Session? = null

    @Volatile
    private var policy = Policy()
    private var loss: Fields? = null
    private var lostAt = 0L

    /** When the watchdog's unanswered ping times out. */
    private var pingDeadline: Long? = null

    /** Whether the app's life cycle may explain the current silence. */
    private var isDisturbed = false

    /** This may be read on any thread. */
    val interval: Long get() = policy.interval

    var isBackground = false
        set(value) {
            field = value
            isDisturbed = true
            loss = null
            probe.cancel()
            sendMode()
        }

    /** Returns the value of `connect.heartbeat`. */
    fun hello(): Fields = mapOf(
        "trials" to true,
        "background" to isBackground,
        "memory" to policy.memory,
        "lost" to loss?.plus("away_ms" to loop.now - lostAt),
    )

    /** Watches a new session, whose `connect` had [saidBackground]. */
    fun attach(next: Session, saidBackground: Boolean) {
        probe.cancel()
        session = next
        loss = null
        policy = Policy()
        update(next, next.hello.child("heartbeat") ?: Json())
        if (saidBackground != isBackground) sendMode()
    }

    /** Stops watching the session, which has ended. */
    fun detach(old: Session) {
        session = null
        watchdog.cancel()
        probe.cancel()
        lostAt = loop.now
        loss = if (policy.isAdaptive && !isDisturbed) lossOf(old) else null
    }

    fun receive(from: Session, frame: Json) {
        val beat = frame.child("heartbeat")
        if (beat != null) {
            // After the watchdog's time, it was the app that was late.
            val isMeasured = policy.isAdaptive && !isDisturbed && from.silence <= policy.watchdog
            val lateness = if (isMeasured) maxOf(0, from.silence - policy.interval) else null
            from.send("heartbeat_ack", mapOf("seq" to beat.long("seq"), "late_ms" to lateness))
        }

        val hadPinged = pingDeadline != null
        pingDeadline = null
        isDisturbed = false

        val change = beat ?: frame.child("heartbeat_policy")
        if (change != null) {
            update(from, change)
        } else if (hadPinged) {
            arm(from)
        }
    }

    fun forgetNetwork() {
        loss = null
        policy.memory = null
    }

    // The reply also shows whether the connection has survived a suspension.
    private fun sendMode() {
        if (policy.isAdaptive) session?.send("heartbeat_mode", mapOf("background" to isBackground)) else session?.send("ping")
    }

    private fun update(current: Session, change: Json) {
        policy = Policy(change, policy)
        arm(current)

        val trial = change.long("trial_ms")
        if (trial > 0) probe.start(current, trial, cut = if (policy.cut > 0) policy.cut else trial)
    }

    private fun dueOf(current: Session): Long =
        if (policy.isAdaptive) current.activeAt + policy.watchdog else current.receivedAt + policy.interval + 2 * policy.timeout

    private fun arm(current: Session) {
        if (policy.interval == 0L) return watchdog.cancel()

        watchdog.set(dueOf(current) - loop.now) {
            when {
                loop.now < dueOf(current) -> arm(current)
                policy.isAdaptive -> ping(current)
                else -> current.drop("no heartbeat")
            }
        }
    }

    private fun ping(current: Session) {
        if (loop.overslept(dueOf(current))) isDisturbed = true
        pingDeadline = loop.now + policy.timeout
        current.send("ping")
        watchdog.set(policy.timeout) { current.drop("no answer to a ping") }
    }

    private fun lossOf(old: Session): Fields? {
        fun report(how: String, silence: Long) = mapOf("how" to how, "interval_ms" to silence, "server" to policy.server)

        val deadline = pingDeadline
        if (deadline != null) {
            if (loop.overslept(deadline)) return null
            if (old.broke) return report("reset", policy.interval)
            return if (loop.now >= deadline) report("silent", policy.interval) else null
        }

        // The system closes the sockets of background apps, which looks like a cut.
        if (!old.broke || isBackground || loop.overslept(dueOf(old))) return null

        val silence = loop.now - old.activeAt
        val shortestCut = if (policy.cut > 0) policy.cut else policy.interval / 2
        return if (silence < shortestCut) null else report("closed", minOf(silence, policy.interval))
    }
}
