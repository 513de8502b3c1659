package im.barrage.test

import im.barrage.BarrageClient
import im.barrage.ClientOptions
import im.barrage.ClientState
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.mapNotNull
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeout
import okio.ByteString
import java.net.InetAddress
import java.net.ServerSocket
import java.net.Socket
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

/** Accepts the WebSocket handshake. */
private fun upgrade(connection: Socket) {
    val headers = connection.getInputStream().bufferedReader().lineSequence().takeWhile(String::isNotEmpty).toList()
    val key = headers.first { it.startsWith("Sec-WebSocket-Key") }.substringAfter(": ")
    val accept = ByteString.encodeUtf8(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11").sha1().base64()

    val response = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: $accept\r\n\r\n"
    connection.getOutputStream().write(response.toByteArray())
}

private fun closeWithSilentServer(): Unit = ServerSocket(0, 0, InetAddress.getLoopbackAddress()).use { server ->
    val client = BarrageClient(CoroutineScope(Job())) { endpoints = listOf("http://localhost:${server.localPort}") }
    server.accept().use { connection ->
        // Left to itself, OkHttp waits a minute for the server's close frame.
        connection.soTimeout = 30_000
        upgrade(connection)

        // The first byte of `connect` shows that the client's socket is open.
        val input = connection.getInputStream()
        input.read()
        client.close()

        input.readBytes()
    }
}

/** The client with its real threads and OkHttp. */
val transportTests: Tests = mapOf(
    "a wrong path is reported with its status" to { assertContains(errorFrom404 { endpoints = listOf(it) }, Regex("/chat: .*404")) },
    "a wrong path of discovery is reported with its status" to { assertContains(errorFrom404 { discover = it }, "/chat: status 404") },
    "close releases the socket although the server does not answer" to ::closeWithSilentServer,
)
