package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode
import im.barrage.TokenRefusedException
import kotlinx.coroutines.Job
import kotlinx.coroutines.async
import kotlinx.coroutines.delay
import kotlinx.coroutines.withTimeoutOrNull

private const val PROVIDER_TIMEOUT = 15_000L

/** Gets a token for each connection, and refreshes it before it expires (protocol section 9.2). */
internal class Tokens(
    private val loop: Loop,
    private val provider: (suspend () -> String)?,
    private val onRefreshed: () -> Unit,
    /** A refresh has brought a token that may be another user's, and needs a new connection. If that is refused too, call `retry`. */
    private val onOtherUser: (retry: () -> Unit) -> Unit,
    private val onRefused: (TokenRefusedException) -> Unit,
) {
    /** That token, until the next attempt takes it or the session ends. */
    private var unused: String? = null
    private var session: Session? = null
    private var refreshing: Job? = null

    /** Returns the token for an attempt to connect. */
    suspend fun take(): String {
        val token = unused
        unused = null
        return token ?: fetch()
    }

    suspend fun fetch(): String {
        if (provider == null) return ""

        // This is not a child job, because the timeout would then wait for a provider that blocks.
        val request = loop.scope.async(loop.blocking) { runCatching { provider.invoke() } }
        val result = try {
            withTimeoutOrNull(PROVIDER_TIMEOUT) { request.await() }
        } finally {
            request.cancel()
        }

        if (result == null) throw BarrageException(ErrorCode.TOKEN_FAILED, "the token provider did not return within $PROVIDER_TIMEOUT ms")
        return result.getOrElse { error ->
            throw error as? TokenRefusedException ?: BarrageException(ErrorCode.TOKEN_FAILED, "the token provider failed: $error", error)
        }
    }

    /** Keeps the token of [next] fresh. Null stops that. */
    fun attach(next: Session?) {
        session = next
        unused = null
        refreshing?.cancel()
        if (next != null) schedule(next, next.hello)
    }

    private fun schedule(session: Session, reply: Json) {
        val expiry = reply.long("expires_ms")
        if (expiry == 0L || provider == null) return

        // The time is random, so that a crowd does not ask for tokens all at once.
        val left = expiry - session.serverTime
        refresh(session, wait = maxOf(500, between(left * 65 / 100, left * 80 / 100)), failures = 0)
    }

    // If all attempts fail, the edge closes the connection, and the next attempt to connect reports the cause.
    private fun refresh(current: Session, wait: Long, failures: Int) {
        fun retry() = refresh(current, backoff(between(1_000, 2_000), 30_000, failures), failures + 1)

        fun failed(error: BarrageException, token: String? = null) {
            // An older edge does not say whether the token has another user.
            val mayBeOtherUser = error.isOtherUser || (error.code == ErrorCode.TOKEN_INVALID && !current.offers("other_user"))
            when {
                current != session -> return
                error is TokenRefusedException -> onRefused(error)
                mayBeOtherUser -> {
                    unused = token
                    onOtherUser(::retry)
                }
                else -> retry()
            }
        }

        refreshing = loop.post {
            delay(wait)
            try {
                val token = fetch()
                current.send("refresh", mapOf("token" to token), onError = { failed(it, token) }) { frame ->
                    if (current != session) return@send
                    schedule(current, frame.required("refreshed"))
                    onRefreshed()
                }
            } catch (error: BarrageException) {
                failed(error)
            }
        }
    }
}
