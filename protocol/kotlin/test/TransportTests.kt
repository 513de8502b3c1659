package im.barrage.test

import im.barrage.BarrageClient
import im.barrage.ClientOptions
import im.barrage.ClientState
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.mapNotNull
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeout
import java.net.InetAddress
import java.net.ServerSocket
import kotlin.concurrent.thread
import kotlin.test.assertContains

/** Returns the first error of a client whose server responds to every request with 404. */
private fun errorFrom404(
    configure: ClientOptions.(url: String) -> Unit,
): String = ServerSocket(0, 0, InetAddress.getLoopbackAddress()).use {
    thread(isDaemon = true) {
        it.accept().use { connection ->
            connection.getInputStream().bufferedReader().lineSequence().first(String::isEmpty)
            connection.getOutputStream().write("HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n".toByteArray())
        }
    }

    runBlocking {
        BarrageClient(this) { configure("http://localhost:${it.localPort}/chat") }.use { client ->
            withTimeout(30_000) { client.state.mapNotNull { state -> (state as? ClientState.Connecting)?.error?.message }.first() }
        }
    }
}

/** The client with its real threads and OkHttp. */
val transportTests: Tests = mapOf(
    "a wrong path is reported with its status" to { assertContains(errorFrom404 { endpoints = listOf(it) }, Regex("/chat: .*404")) },
    "a wrong path of discovery is reported with its status" to { assertContains(errorFrom404 { discover = it }, "/chat: status 404") },
)
