package im.barrage.internal

import im.barrage.BarrageException
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.Job
import kotlinx.coroutines.async
import kotlinx.coroutines.withTimeoutOrNull

private const val MAX_ATTEMPTS = 3
private const val ATTEMPT_DELAY = 1_500L
private const val MIN_BACKOFF = 100L
private const val MAX_BACKOFF = 30_000L
private const val MIN_SEARCH_DELAY = 250L
private const val MAX_SEARCH_DELAY = 40_000L
private const val FAILBACK_AFTER = 300_000L

/** Decides when and where to connect (protocol section 9). */
internal class Dialer(
    private val loop: Loop,
    private val endpoints: Endpoints,
    private val tokens: Tokens,
    private val open: (endpoint: String, token: String) -> Session,
    private val onError: (BarrageException) -> Unit,
) {
    /** The sessions that wait for `connected`. */
    val attempts = mutableSetOf<Session>()

    /** Failures since the last stable connection. */
    var failures = 0

    /** Whether the dialer keeps trying until it has a new session. */
    var isActive = false
        private set

    private val next = Alarm(loop)
    private val failback = Alarm(loop)
    private var home: String? = null
    private var homeRegion: String? = null
    private var discovery: Deferred<BarrageException?>? = null
    private var sinceDiscovery = 0

    /** The attempt that still waits for discovery or a token. */
    private var preparing: Job? = null

    /** The backoff after edges that had lost core, and its end. */
    private var searchDelay = MIN_SEARCH_DELAY
    private var searchAt = 0L

    fun start(delay: Long = 0) {
        isActive = true
        next.set(maxOf(delay, searchAt - loop.now)) { attempt() }
    }

    /**
     * Tries again after a backoff that doubles with each round through the endpoints, or after the server's [hint] if that is longer.
     * During a move, the server alone sets the pace.
     */
    fun retry(hint: Long? = null, isMoving: Boolean = false) {
        val round = failures++ / maxOf(1, endpoints.all.size)
        if (isMoving && hint != null) return start(hint)

        start(maxOf(hint ?: 0, between(0, backoff(MIN_BACKOFF, MAX_BACKOFF, round))))
    }

    /** Backs off after an edge that has lost core. The delay grows fast, because all clients search at once while core has no quorum. */
    fun slowSearch() {
        if (loop.now < searchAt) return
        searchAt = loop.now + between(searchDelay, 2 * searchDelay)
        searchDelay = minOf(4 * searchDelay, MAX_SEARCH_DELAY)
    }

    fun resetSearch() {
        searchDelay = MIN_SEARCH_DELAY
        searchAt = 0
    }

    fun succeeded(session: Session, region: String) {
        attempts -= session
        stop()
        sinceDiscovery = 0

        if (session.endpoint == home) homeRegion = region
        if (region == homeRegion) failback.cancel() else scheduleFailback()
    }

    fun stop() {
        isActive = false
        resetSearch()
        preparing?.cancel()
        next.cancel()

        val abandoned = attempts.toList()
        attempts.clear()
        abandoned.forEach { it.drop() }
    }

    fun close() {
        stop()
        failback.cancel()
        discovery?.cancel()
    }

    private fun scheduleFailback(): Unit = failback.set(between(FAILBACK_AFTER, 2 * FAILBACK_AFTER)) {
        scheduleFailback()
        if (!isActive) attempt(only = home)
    }

    private fun attempt(only: String? = null) {
        preparing?.cancel()
        preparing = loop.post {
            try {
                prepareAndOpen(only)
            } catch (error: BarrageException) {
                onError(error)
                if (isActive) retry()
            }
        }
    }

    private suspend fun prepareAndOpen(only: String?) {
        if (home == null || sinceDiscovery > endpoints.all.size) {
            sinceDiscovery = 0
            discover()
        }
        home = home ?: endpoints.all.first()

        if (attempts.size >= MAX_ATTEMPTS || (only ?: nextEndpoint()) == null) return
        val token = tokens.take()
        val endpoint = only ?: nextEndpoint() ?: return

        sinceDiscovery++
        attempts += open(endpoint, token)
        if (isActive) start(ATTEMPT_DELAY)
    }

    private fun nextEndpoint(): String? = endpoints.all.firstOrNull { url -> attempts.none { it.endpoint == url } }

    /** Discovery gets the same head start as an endpoint. If it answers later, its endpoints serve the next attempts. */
    private suspend fun discover() {
        // A new request would abort a slow one that may still succeed.
        val request = discovery?.takeIf { it.isActive } ?: loop.scope.async { endpoints.discover() }
        discovery = request

        val error = if (endpoints.all.isEmpty()) request.await() else withTimeoutOrNull(ATTEMPT_DELAY) { request.await() }
        if (error != null) throw error
    }
}
