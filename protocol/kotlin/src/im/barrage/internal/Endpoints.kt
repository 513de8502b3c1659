package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode
import kotlinx.coroutines.withTimeoutOrNull
import okhttp3.HttpUrl
import java.io.IOException

private const val MAX_LEARNED = 32
private const val DISCOVERY_TIMEOUT = 5_000L

/** Turns a URL such as https://chat.example.com into wss://chat.example.com/v1/ws. Returns null if it cannot be an edge's. */
internal fun socketUrl(text: String): String? {
    val url = HttpUrl.parse(if (text.startsWith("ws")) "http" + text.removePrefix("ws") else text) ?: return null
    val complete = if (url.encodedPath() == "/") url.newBuilder().encodedPath("/v1/ws").build() else url
    return "ws" + "$complete".removePrefix("http")
}

/** The known edges, in the order to try them. */
internal class Endpoints(private val configured: List<String>, private val discovery: HttpUrl?, private val transport: Transport) {
    var all: List<String> = configured.distinct()
        private set

    // A client that is configured for TLS never sends its token without it.
    private val allowsPlain = if (configured.isEmpty()) discovery?.isHttps == false else configured.any { it.startsWith("ws:") }

    /** Puts [urls] first. */
    fun prefer(urls: List<String>) = keep(usable(urls) + all)

    /** Adds the new ones of [urls] after [current]. The others keep their order, because some were moved back for failing. */
    fun learn(current: String, urls: List<String>) = keep(listOf(current) + usable(urls).filter { it !in all } + all)

    fun tryLast(url: String) {
        if (url in all) all = all - url + url
    }

    /** Asks discovery, if it is configured. Returns an error only if no endpoint is known afterwards. */
    suspend fun discover(): BarrageException? {
        if (discovery == null) return null

        val problem = try {
            val body = withTimeoutOrNull(DISCOVERY_TIMEOUT) { transport.fetch("$discovery") } ?: throw IOException("no response in time")
            prefer(Json.parse(body).strings("endpoints"))
            "no usable WebSocket endpoint (HTTPS requires wss)"
        } catch (error: IOException) {
            error.message
        } catch (error: InvalidFrameException) {
            error.message
        }

        if (all.isNotEmpty()) return null
        return BarrageException(ErrorCode.UNREACHABLE, "discovery at $discovery: $problem; it must be federation's /v1/endpoints")
    }

    private fun keep(urls: List<String>) {
        all = (urls.distinct().take(MAX_LEARNED) + configured).distinct()
    }

    private fun usable(urls: List<String>): List<String> =
        urls.filter { it.startsWith("wss:") || (allowsPlain && it.startsWith("ws:")) }.mapNotNull(::socketUrl)
}
