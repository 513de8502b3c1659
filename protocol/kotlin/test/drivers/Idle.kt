// A silent client in the background, for the Go test with a real NAT. Its arguments are an endpoint and a token. It keeps printing its
// heartbeat interval in milliseconds, and how often it has connected.
package im.barrage.test.idle

import im.barrage.BarrageClient
import im.barrage.ClientState
import im.barrage.NetworkType
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import okhttp3.OkHttpClient
import java.util.concurrent.TimeUnit

fun main(arguments: Array<String>): Unit = runBlocking {
    val client = BarrageClient(this) {
        endpoints = listOf(arguments[0])
        token = { arguments[1] }

        // Many apps set this for their other sockets. If the client used it, the NAT would never forget the connection.
        httpClient = OkHttpClient.Builder().pingInterval(1, TimeUnit.SECONDS).build()
    }
    client.setNetwork(NetworkType.CELLULAR)
    client.setForeground(false)

    var connections = 0
    launch { client.state.collect { if (it is ClientState.Connected) connections++ } }
    while (true) {
        println("${client.heartbeatInterval.inWholeMilliseconds} $connections")
        delay(250)
    }
}
