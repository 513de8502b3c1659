package im.barrage.internal

import im.barrage.BarrageException
import im.barrage.ErrorCode
import okio.ByteString

private const val CONNECT_TIMEOUT = 10_000L

/** Bytes of a frame that are reserved for the command's name, and for the id, order and timeout. */
private const val ENVELOPE = 99

/** Returns an error for a command so large that the edge would close the connection. */
internal fun checkSize(body: Fields): BarrageException? {
    val size = ByteString.encodeUtf8("${body.toJsonObject()}").size() + ENVELOPE
    if (size <= MAX_CLIENT_FRAME) return null
    return BarrageException(ErrorCode.TOO_LARGE, "the request is $size bytes as JSON; the limit is $MAX_CLIENT_FRAME")
}

/** The server's request to connect elsewhere. */
internal class Redirect(json: Json) {
    val endpoints = json.strings("endpoints")
    val delay = if (json.long("wait_max_ms") == 0L) null else between(json.long("wait_min_ms"), json.long("wait_max_ms"))
}

/**
 * One connection: its handshake, and the matching of replies to commands.
 *
 * It uses callbacks, because a resumed coroutine would let the next push overtake a reply.
 */
internal class Session(
    private val loop: Loop,
    val endpoint: String,
    private val onFrame: (Session, Json) -> Unit,
    private val onEnd: (Session, BarrageException) -> Unit,
) {
    private class Call(val onReply: (Json) -> Unit, val onError: (BarrageException) -> Unit)

    /** Called with the name of each command that was sent. */
    var onSend: (String) -> Unit = {}

    /** The content of `connected`. */
    var hello = Json()
    var user = ""
    var name = ""

    /** The `reconnect` of the server's `close`. */
    var redirect: Redirect? = null

    val startedAt = loop.now
    var receivedAt = startedAt

    /** The time of the last frame in either direction. */
    var activeAt = startedAt

    /** The silence before the last frame from the server. */
    var silence = 0L

    /** Whether the socket ended although neither side had closed the session. */
    var broke = false
    var hasEnded = false

    private val calls = LinkedHashMap<Long, Call>()

    /** The room of each `leave` that has no reply yet. */
    private val leaving = mutableListOf<String>()
    private val deadline = Alarm(loop)
    private var features = emptyList<String>()
    private var socket: Socket? = null
    private var lastId = 0L
    private var clockOffset = 0L
    private var isRetiring = false

    val awaitsReply: Boolean get() = calls.isNotEmpty()

    /** The server's clock, in Unix milliseconds. */
    val serverTime: Long get() = loop.now + clockOffset

    /** Opens the socket, and sends the result of [connect] as the first command. [onOpened] may send more without waiting for the reply. */
    fun open(transport: Transport, connect: () -> Fields, onOpened: () -> Unit = {}, onConnected: () -> Unit) {
        val listener = object : Socket.Listener {
            override fun onOpen() = whileOpen {
                send("connect", connect() + ("client" to "barrage-kotlin"), onError = ::end) { frame ->
                    accept(frame.required("connected"))
                    onConnected()
                }
                if (!hasEnded) onOpened()
            }

            override fun onText(text: String) = whileOpen { receive(text) }

            override fun onEnd(reason: String, cause: Throwable?) = whileOpen {
                broke = true
                end(BarrageException(ErrorCode.UNREACHABLE, "$endpoint: $reason", cause))
            }
        }

        deadline.set(CONNECT_TIMEOUT) { drop("no answer to connect") }
        socket = transport.open(endpoint, listener)
    }

    /** Sends a command. If the session ends before the reply, [onError] gets [ErrorCode.UNREACHABLE]. */
    fun send(command: String, body: Fields = emptyMap(), onError: (BarrageException) -> Unit = {}, onReply: (Json) -> Unit = {}) {
        if (hasEnded) return onError(BarrageException(ErrorCode.UNREACHABLE, "$endpoint: the connection has ended"))

        val id = if (command == "heartbeat_ack") null else ++lastId
        if (id != null) calls[id] = Call(onReply, onError)
        activeAt = loop.now
        socket?.send("${mapOf("id" to id, command to body).toJsonObject()}")
        onSend(command)
    }

    fun leave(room: String) {
        leaving += room
        send("leave", mapOf("room" to room), onError = { leaving -= room }) { leaving -= room }
    }

    fun isLeaving(room: String): Boolean = room in leaving

    fun offers(feature: String): Boolean = feature in features

    /** Returns an error if the edge does not list [feature], and so would ignore the fields that need it. */
    fun checkFeature(feature: String?): BarrageException? {
        if (feature == null || offers(feature)) return null
        return BarrageException(ErrorCode.UNSUPPORTED, "this server does not support $feature; upgrade it, or do without")
    }

    /** Ends the session when it has all its replies, or after [timeout]. */
    fun retire(timeout: Long) {
        isRetiring = true
        deadline.set(if (awaitsReply) timeout else 0) { drop() }
    }

    fun drop(reason: String = "the client closed the connection") = end(BarrageException(ErrorCode.UNREACHABLE, "$endpoint: $reason"))

    private fun end(error: BarrageException) {
        if (hasEnded) return
        hasEnded = true
        deadline.cancel()
        socket?.close()
        onEnd(this, error)

        val unanswered = calls.values.toList()
        calls.clear()
        unanswered.forEach { it.onError(BarrageException(ErrorCode.UNREACHABLE, error.message)) }
    }

    private fun whileOpen(task: () -> Unit) {
        loop.post { if (!hasEnded) task() }
    }

    private fun accept(connected: Json) {
        hello = connected
        user = connected.string("user")
        name = connected.string("name")
        features = connected.strings("features")
        clockOffset = connected.long("time_ms") - loop.now
        deadline.cancel()
    }

    private fun receive(text: String) {
        try {
            for (line in text.split('\n')) {
                if (!hasEnded && line.isNotEmpty()) dispatch(Json.parse(line))
            }
        } catch (error: InvalidFrameException) {
            end(BarrageException(ErrorCode.BAD_FRAME, "$endpoint sent an invalid frame: ${error.message}"))
        }
    }

    private fun dispatch(frame: Json) {
        receivedAt = loop.now
        silence = receivedAt - activeAt
        activeAt = receivedAt

        val close = frame.child("close")
        if (close != null) {
            redirect = close.child("reconnect")?.let(::Redirect)
            return end(BarrageException.of(close))
        }
        frame.child("features")?.let { features = it.strings("features") }

        val id = frame.long("id")
        val error = frame.child("error")?.let(BarrageException::of)
        if (error != null) {
            calls.remove(id)?.onError?.invoke(error)
        } else {
            // If the reply is invalid, the call stays, and fails with the session.
            calls[id]?.onReply?.invoke(frame)
            calls.remove(id)
        }

        if (!hasEnded) onFrame(this, frame)
        if (isRetiring && !awaitsReply) drop()
    }
}
