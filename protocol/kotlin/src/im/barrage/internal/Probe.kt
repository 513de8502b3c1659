package im.barrage.internal

import im.barrage.BarrageException
import kotlinx.coroutines.Job

/** How long the report of a broken probe waits. If a suspension or a change of network broke it, the probe is cancelled in that time. */
private const val REPORT_DELAY = 1_000L

/** Tests a long silence on a second connection (protocol section 8.2). */
internal class Probe(private val loop: Loop, private val transport: Transport, private val tokens: Tokens) {
    private val alarm = Alarm(loop)
    private var session: Session? = null
    private var opening: Job? = null

    /** Tests [silence], and reports on [main]. A connection that breaks before [cut] is not reported. */
    fun start(main: Session, silence: Long, cut: Long) {
        if (session != null) return
        var deadline: Long? = null

        fun report(length: Long, outlived: Boolean) {
            cancel()
            if (deadline?.let(loop::overslept) != false) return
            main.send("heartbeat_trial", mapOf("silence_ms" to length, "outlived" to outlived))
        }

        fun ended(probe: Session) {
            val length = (loop.now - probe.activeAt).coerceIn(0, silence)
            if (probe.broke && length >= cut) alarm.set(REPORT_DELAY) { report(length, outlived = false) } else cancel()
        }

        val probe = Session(
            loop,
            main.endpoint,
            onFrame = { _, frame -> if ("heartbeat" in frame) report(silence, outlived = true) },
            onEnd = { probe, _ -> ended(probe) },
        )
        session = probe
        opening = loop.post {
            val token = try {
                tokens.fetch()
            } catch (_: BarrageException) {
                return@post cancel()
            }

            probe.open(transport, connect = { mapOf("token" to token, "heartbeat" to mapOf("trial_ms" to silence)) }) {
                val wait = silence + (silence / 4).coerceIn(1_000, 10_000)
                deadline = loop.now + wait
                alarm.set(wait) { report(silence, outlived = false) }
            }
        }
    }

    fun cancel() {
        alarm.cancel()
        opening?.cancel()
        session?.drop()
        session = null
    }
}
