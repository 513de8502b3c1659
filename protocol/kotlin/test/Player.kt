package im.barrage.test

import im.barrage.BarrageClient
import im.barrage.ClientOptions
import im.barrage.internal.Loop
import im.barrage.internal.Socket
import im.barrage.internal.Transport
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.SupervisorJob
import kotlinx.coroutines.async
import kotlin.test.assertEquals
import kotlin.test.fail
import kotlin.time.Duration.Companion.milliseconds

private const val START_TIME = 1_790_000_000_000
private val OPTIONAL = setOf("sees presence", "sees rules", "sees sanction")

/** Plays the lines that testdata/behaviour/README.md describes. With `"history":"named"` in [head], lines answer requests for history. */
internal class Player(
    private val head: Line,
    configure: ClientOptions.() -> Unit,
    private val discovery: suspend () -> String,
) : Transport {
    /** Something that the client did. Steps of one [kind] are matched in order. */
    private inner class Step(val kind: String, val value: Line, val socket: FakeSocket?) {
        val at = time.now

        /** An edge does not look at a join until it has accepted the connection. */
        val isEarly get() = kind == "join" && socket?.isWelcomed == false
    }

    val time = VirtualTime()
    val scope = CoroutineScope(SupervisorJob() + time)
    val sockets = mutableListOf<FakeSocket>()

    /** The steps that no line has named yet. */
    private val steps = mutableListOf<Step>()
    private val commands = mutableMapOf<Any?, Step>()
    private val names = mutableMapOf<String, String>()
    private var isDown = false
    private var attemptsWhileDown = 0L
    private var tokens = 0

    private val options = ClientOptions().apply {
        endpoints = head.texts("endpoints") ?: listOf("ws://a/v1/ws")
        token = { "token-${++tokens}" }
        timeout = (head.number("timeout") ?: 30_000).milliseconds
        configure()
    }
    val client = BarrageClient(scope, options, Loop(time, time, time::now), this)
    val app = App(client, scope) { what, value -> steps += Step(kindOf(what), value + ("sees" to what), null) }

    /** Plays lines in the format of the vectors. */
    fun script(text: String) = playAll(text.trim().lines().map(::parseLine))

    fun playAll(lines: List<Line>) = lines.flatMap(::unfold).forEach { line ->
        try {
            time.settle()
            play(line)
            time.settle()
        } catch (error: AssertionError) {
            throw AssertionError("${toJson(line)}: ${error.message}")
        }
    }

    /** Starts a call of the app. */
    fun <T> start(call: suspend () -> T): Deferred<T> = scope.async { call() }.also { time.settle() }

    override suspend fun fetch(url: String) = discovery()

    override fun open(url: String, listener: Socket.Listener): Socket {
        val socket = FakeSocket(listener, ::onFrame) { steps += Step("closes", emptyMap(), it) }
        if (isDown) attemptsWhileDown++
        if (isDown) socket.cut() else steps += Step("dial", mapOf("url" to url), socket)
        return socket
    }

    private fun play(line: Line) {
        fun socket() = sockets[(line.number("on")?.toInt() ?: sockets.size) - 1]

        when {
            "app" in line -> app.act(line)
            "dial" in line -> expectDial(line)
            "client" in line -> expectCommand(line, socket())
            "reply" in line -> reply(commands.getValue(line["to"]), line.child("reply")!!, line)
            "server" in line -> push(socket(), line.child("server")!!, line)
            "cut" in line -> socket().cut()
            "down" in line -> setDown(line)
            "closes" in line -> take(line, "closes", emptyMap(), socket())
            "sees" in line -> expectSeen(line)
            "shows" in line -> expectShown(line)
            "wait" in line -> expectNothing(line.number("wait")!!)
            else -> fail("unknown line")
        }
    }

    private fun setDown(line: Line) {
        if ("attempts" in line && !matches(attemptsWhileDown, line["attempts"])) fail("the client made $attemptsWhileDown attempts")
        isDown = line["down"] == true
        attemptsWhileDown = 0
    }

    private fun kindOf(seen: String) = if (seen == "gap") "sees message" else "sees $seen"

    private fun onFrame(socket: FakeSocket, frame: Line) {
        val kind = frame.keys.single { it != "id" }
        val step = Step(kind, if (kind == "join") frame + ("early" to !socket.isWelcomed) else frame, socket)
        when {
            kind == "history" && head["history"] != "named" -> reply(step, parseLine("""{"error":{"code":130,"name":"not_found"}}"""))
            kind != "ping" || head["pings"] == "named" -> steps += step
            head["pings"] == null -> reply(step, parseLine("""{"pong":{}}"""))
        }
    }

    private fun reply(command: Step, frame: Line, line: Line = emptyMap()) {
        if ("connected" in frame) command.socket!!.isWelcomed = true
        frame.child("joined")?.let { app.epochs[command.value.child("join")!!.text("room")!!] = it.text("epoch").orEmpty() }
        push(command.socket!!, frame + ("id" to command.value["id"]), line)
    }

    private fun push(socket: FakeSocket, frame: Line, line: Line) {
        socket.push(listOfNotNull(frame, line.child("and")).joinToString(line.text("separator") ?: "\n") { toJson(withTimes(it)) })
        if ("close" in frame) socket.cut()
    }

    private fun expectCommand(line: Line, socket: FakeSocket) {
        val want = line.child("client")!!
        val otherwise = line.child("meanwhile")?.let { frame -> { step: Step -> reply(step, frame) } }
        val step = take(line, want.keys.single(), want + line.filterKeys { it == "early" }, socket, otherwise)
        commands[null] = step
        commands[line["as"]] = step
    }

    private fun expectDial(line: Line) {
        fun welcomeAndBreak(dial: Step) {
            val socket = dial.socket!!
            socket.accept()
            reply(take(emptyMap(), "connect", emptyMap(), socket), line.child("meanwhile")!!)
            socket.cut()
            steps.removeAll { it.kind == "join" && it.socket == socket }
        }

        val want = if (line["dial"] == true) emptyMap() else mapOf("url" to line["dial"])
        val socket = take(line, "dial", want, otherwise = if ("meanwhile" in line) ::welcomeAndBreak else null).socket!!
        if (line["refused"] == true) return socket.cut()

        socket.accept()
        sockets += socket
    }

    private fun expectSeen(line: Line) {
        val kind = kindOf(line.text("sees")!!)
        take(line, kind, line - "within", otherwise = if (kind in OPTIONAL) ({}) else null)
    }

    private fun expectShown(line: Line) {
        val shown = app.rooms.getValue(line.text("room") ?: "lobby").messages.value
        assertEquals(line["shows"], shown.map { it.seq })
        if ("epoch" in line) shown.forEach { assertEquals(line["epoch"], it.epoch) }
    }

    private fun expectNothing(duration: Long) {
        time.pass(duration)
        steps.firstOrNull { it.kind !in OPTIONAL && !it.isEarly }?.let { fail("unexpected ${it.kind} ${it.value}") }
    }

    private fun take(line: Line, kind: String, want: Line, socket: FakeSocket? = null, otherwise: ((Step) -> Unit)? = null): Step {
        val (low, high) = line.texts("within")?.map(String::toLong) ?: listOf(0L, 100L)
        val start = time.now

        fun isWanted(step: Step) =
            step.kind == kind && (line["early"] == true || !step.isEarly) && (socket == null || step.socket == socket)

        while (time.pass(start + high - time.now) { steps.any(::isWanted) }) {
            val step = steps.first(::isWanted)
            steps -= step
            if (matches(step.value, want)) {
                if (low > 0 && step.at - start < low) fail("too early, after ${step.at - start} ms")
                return step
            }
            (otherwise ?: fail("got ${step.value}"))(step)
        }
        fail("did not happen; other steps: ${steps.map { it.kind }}")
    }

    private fun matches(got: Any?, want: Any?): Boolean = when {
        want == null || want == false -> got in listOf(null, 0L, "", false)
        want is Map<*, *> -> got is Map<*, *> && want.all { (key, value) -> matches(got[key], value) }
        want is List<*> && want.first() is Long -> (got ?: 0L) as Long in want[0] as Long..want[1] as Long
        want is List<*> -> got in want
        want is String && want.startsWith("$") -> got is String && names.getOrPut(want) { got } == got &&
            names.values.count { it == got } == 1
        else -> got == want
    }

    private fun withTimes(value: Any?): Any? = when {
        value is Map<*, *> -> value.mapValues { withTimes(it.value) }
        value is String && value.startsWith("+") -> START_TIME + time.now + value.toLong()
        else -> value
    }
}
