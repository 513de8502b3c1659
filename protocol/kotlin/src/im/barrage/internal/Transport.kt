package im.barrage.internal

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import kotlinx.coroutines.suspendCancellableCoroutine
import okhttp3.Call
import okhttp3.Callback
import okhttp3.ConnectionPool
import okhttp3.Dispatcher
import okhttp3.OkHttpClient
import okhttp3.Request
import okhttp3.Response
import okhttp3.WebSocket
import okhttp3.WebSocketListener
import java.io.IOException
import java.util.concurrent.Executors
import java.util.concurrent.TimeUnit
import kotlin.coroutines.resumeWithException

private const val MAX_DISCOVERY_BYTES = 1L shl 20
private const val NORMAL_CLOSURE = 1000
private const val CLOSE_TIMEOUT = 1_000L

/** What the client needs of the network. */
internal interface Transport {
    /** Starts to open a WebSocket. The listener may be called on any thread, but not before this returns to the loop. */
    fun open(url: String, listener: Socket.Listener): Socket

    /** Returns the body of a successful GET, or throws an [IOException]. */
    suspend fun fetch(url: String): String
}

internal interface Socket {
    fun send(text: String)

    /** Closes the socket, or stops opening it. */
    fun close()

    interface Listener {
        fun onOpen()

        fun onText(text: String)

        fun onEnd(reason: String, cause: Throwable?)
    }
}

/** Uses the TLS settings, proxy, DNS and interceptors of [base]. */
internal class OkHttpTransport(private val base: OkHttpClient?) : Transport {
    // A new client loads the trusted certificates, which is too slow for the app's main thread.
    private val http by lazy(::newClient)

    private fun newClient(): OkHttpClient = (base?.newBuilder() ?: OkHttpClient.Builder())
        // A WebSocket holds a place in the dispatcher, which the app's own requests need. Idle threads must not keep a program alive.
        .dispatcher(Dispatcher(Executors.newCachedThreadPool { task -> Thread(task, "Barrage").apply { isDaemon = true } }))
        // A pooled connection may belong to a network that the device has left.
        .connectionPool(ConnectionPool(0, 1, TimeUnit.SECONDS))
        // Pings would teach the edge that the network keeps silent connections longer than it does.
        .pingInterval(0, TimeUnit.SECONDS)
        .callTimeout(0, TimeUnit.SECONDS)
        // A redirect must not take the token out of TLS.
        .followSslRedirects(false)
        .build()

    override fun open(url: String, listener: Socket.Listener): Socket = OkHttpSocket(url, listener)

    override suspend fun fetch(url: String): String = suspendCancellableCoroutine { continuation ->
        val callback = object : Callback {
            override fun onFailure(call: Call, e: IOException) = continuation.resumeWithException(e)

            override fun onResponse(call: Call, response: Response) = continuation.resumeWith(runCatching { response.use(::bodyOf) })
        }

        val call = http.newCall(Request.Builder().url(url).build())
        continuation.invokeOnCancellation { call.cancel() }
        call.enqueue(callback)
    }

    private fun bodyOf(response: Response): String {
        if (!response.isSuccessful) throw IOException("status ${response.code()}")
        return response.peekBody(MAX_DISCOVERY_BYTES).string()
    }

    private inner class OkHttpSocket(url: String, private val listener: Socket.Listener) :
        WebSocketListener(),
        Socket {
        @Volatile
        private var isOpen = false
        private val request = Request.Builder().url(url).header("Sec-WebSocket-Protocol", "barrage.v1.json").build()
        private val socket = http.newWebSocket(request, this)

        override fun send(text: String) {
            socket.send(text)
        }

        override fun close() {
            // A closing handshake would wait for the opening one.
            if (!isOpen || !socket.close(NORMAL_CLOSURE, null)) return socket.cancel()

            // On a dead connection, OkHttp would keep the socket and a thread for a minute.
            CoroutineScope(Dispatchers.Default).launch {
                delay(CLOSE_TIMEOUT)
                socket.cancel()
            }
        }

        override fun onOpen(webSocket: WebSocket, response: Response) {
            isOpen = true
            listener.onOpen()
        }

        override fun onMessage(webSocket: WebSocket, text: String) = listener.onText(text)

        override fun onClosing(webSocket: WebSocket, code: Int, reason: String) = listener.onEnd("closed with status $code", null)

        override fun onFailure(webSocket: WebSocket, t: Throwable, response: Response?) = listener.onEnd(t.message ?: "$t", t)
    }
}
