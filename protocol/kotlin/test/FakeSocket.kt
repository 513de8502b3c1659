package im.barrage.test

import im.barrage.internal.Socket

/** A connection whose server is the test. */
internal class FakeSocket(
    private val listener: Socket.Listener,
    private val onFrame: (FakeSocket, Line) -> Unit,
    private val onClose: (FakeSocket) -> Unit,
) : Socket {
    private val ids = mutableSetOf<Long>()
    private var isCut = false

    /** Whether its `connect` was answered with `connected`. */
    var isWelcomed = false

    fun accept() = listener.onOpen()

    fun push(text: String) = listener.onText(text)

    fun cut() {
        isCut = true
        listener.onEnd("the connection broke", null)
    }

    override fun send(text: String) {
        val frame = parseLine(text)
        check(("connect" in frame) == ids.isEmpty()) { "connect must come first, and once: $text" }

        val id = frame.number("id") ?: 0
        check("heartbeat_ack" in frame || (id != 0L && ids.add(id))) { "bad id: $text" }
        if (!isCut) onFrame(this, frame)
    }

    override fun close() {
        if (!isCut) onClose(this)
    }
}
