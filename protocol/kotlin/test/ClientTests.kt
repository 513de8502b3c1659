package im.barrage.test

import im.barrage.ClientOptions
import im.barrage.ClientState
import im.barrage.ErrorCode
import im.barrage.NetworkType
import im.barrage.TokenRefusedException
import im.barrage.internal.SleepClock
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.withTimeout
import kotlin.test.assertContains
import kotlin.test.assertEquals
import kotlin.test.assertFailsWith
import kotlin.test.assertIs
import kotlin.time.Duration.Companion.minutes

private const val POLICY = """{"interval_ms":100000,"timeout_ms":10000,"watchdog_ms":110000,"cut_ms":22500,"memory":{"state":7}}"""

private const val LOCK = """
    {"app":"background","on":true}
    {"client":{"heartbeat_mode":{"background":true}}}
    {"reply":{"heartbeat_policy":{"interval_ms":100000}}}"""

private const val NO_REPORT = """
    {"dial":true,"within":[0,11000]}
    {"client":{"connect":{"heartbeat":{"lost":null,"memory":{"state":7}}}}}"""

private fun adaptive(body: Player.() -> Unit) = scenario(mapOf("pings" to "named")) {
    script("""{"play":"lobby","connected":{"heartbeat":$POLICY}}""")
    body()
}

private fun refused(want: String, configure: ClientOptions.() -> Unit): () -> Unit = {
    assertContains(assertFailsWith<IllegalArgumentException> { scenario(configure = configure) {}() }.message!!, want)
}

private val Player.connectingError get() = assertIs<ClientState.Connecting>(client.state.value).error!!

/** The client's options, and the life cycle of a phone. */
val clientTests: Tests = mapOf(
    "a socket that closes in a locked phone is not reported" to adaptive {
        script(LOCK)
        script("""{"wait":30000}""")
        script("""{"cut":true}$NO_REPORT""")
    },
    "a cut while the phone sleeps is not reported" to adaptive {
        time.sleep(300_000)
        script("""{"cut":true}$NO_REPORT""")
    },
    "unlocking replaces a dead connection without a report" to adaptive {
        script(LOCK)
        time.sleep(60_000)
        client.setForeground(true)
        script(NO_REPORT)
    },
    "the foreground ends a backoff" to adaptive {
        script(LOCK)
        script(
            """
            {"down":true}
            {"cut":true}
            {"wait":600000}
            {"down":false}
            {"app":"background","on":false}
            {"dial":true,"within":[0,200]}
            """,
        )
    },
    "only another network reconnects, and drops what was learnt" to adaptive {
        repeat(3) { client.setNetwork(NetworkType.WIFI, "home") }
        script("""{"wait":60000}""")

        client.setNetwork(NetworkType.WIFI, "office")
        script("""{"dial":true}""")
        script("""{"client":{"connect":{"network":"wifi","heartbeat":{"lost":null,"memory":null}}}}""")
    },
    "the first network ends the backoff of an app that started offline" to scenario {
        script("""{"dial":true,"refused":true}""")
        script("""{"down":true}""")
        time.pass(600_000)
        script("""{"down":false}""")
        client.setNetwork(NetworkType.CELLULAR)
        script("""{"dial":true,"within":[0,200]}""")
    },
    "a token provider with its own timeout is reported" to scenario(configure = { token = { withTimeout(100) { awaitCancellation() } } }) {
        time.pass(100)
        assertEquals(ErrorCode.TOKEN_FAILED, connectingError.code)
    },
    "a token provider that hangs is reported" to scenario(configure = { token = { awaitCancellation() } }) {
        time.pass(15_000)
        assertEquals(ErrorCode.TOKEN_FAILED, connectingError.code)
    },
    "a refused token stops the client and its rooms" to scenario(configure = { token = { throw TokenRefusedException() } }) {
        val room = client.room("r")
        script("""{"sees":"closed","code":"unauthenticated"}""")
        assertEquals(0, time.pendingTimers)
        assertEquals(ErrorCode.UNAUTHENTICATED, room.state.value.error?.code)
    },
    "close is final" to inRoom { room ->
        val pending = start { room.publish("a") }
        client.close()
        client.reconnect()
        val later = client.room("s")
        script("""{"client":{"publish":{}}}""")
        script("""{"closes":true}""")
        script("""{"sees":"closed","code":"closed"}""")
        script("""{"wait":60000}""")

        assertEquals(ErrorCode.CLOSED, pending.error.code)
        assertEquals(ErrorCode.CLOSED, start { later.awaitJoined() }.error.code)
        assertEquals(ErrorCode.CLOSED, start { room.history() }.error.code)
    },
    "TLS is never downgraded" to scenario(mapOf("endpoints" to listOf("https://a"))) {
        script("""{"play":"connect"}""")
        script("""{"server":{"reconnect":{"endpoints":["ws://b/v1/ws"]}}}""")
        script("""{"dial":"wss://a/v1/ws"}""")
    },
    "discovery gives the endpoints that the client can use" to scenario(
        mapOf("endpoints" to emptyList<String>()),
        configure = { discover = "https://d/v1/endpoints" },
        discovery = { """{"endpoints":["quic://a:443","ws://a/v1/ws","https://a/v1/wt","wss://b/v1/ws"]}""" },
    ) { script("""{"dial":"wss://b/v1/ws"}""") },
    "a page in place of discovery is reported" to scenario(
        mapOf("endpoints" to emptyList<String>()),
        configure = { discover = "https://d/" },
        discovery = { "<!doctype html>" },
    ) {
        time.pass(0)
        assertContains(connectingError.message, "/v1/endpoints")
    },
    "a configured endpoint is tried while discovery is silent" to scenario(
        configure = { discover = "http://d/v1/endpoints" },
        discovery = { awaitCancellation() },
    ) { script("""{"dial":"ws://a/v1/ws","within":[1500,1500]}""") },
    "an invalid frame ends the connection, and nothing else" to inRoom {
        for (frame in listOf("{", "[1]", """{"batch":{"room":"r","messages":[{"seq":"43"}]}}""", """{"presence":7}""")) {
            sockets.last().push(frame)
            script("""{"closes":true}""")
            assertEquals(ErrorCode.BAD_FRAME, connectingError.code)
            resume()
        }
    },
    "an endpoint without a scheme is refused" to refused("https://HOST") { endpoints = listOf("chat.example.com") },
    "a client without a server is refused" to refused("set endpoints or discover") { endpoints = emptyList() },
    "a timeout beyond the limit is refused" to refused("60000 ms") { timeout = 2.minutes },
    "sleep still counts after the wall clock was set back" to {
        var awake = 0L
        var wall = 0L
        val clock = SleepClock({ awake }, { wall })

        awake += 10
        wall -= 3_600_000
        assertEquals(10, clock.now())

        wall += 300_000
        assertEquals(300_010, clock.now())
    },
)
