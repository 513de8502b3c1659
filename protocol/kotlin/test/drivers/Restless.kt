// The app of a restless viewer. fleet/test/restless describes its commands and events.
package im.barrage.test.restless

import im.barrage.BarrageClient
import im.barrage.ClientState
import im.barrage.Room
import im.barrage.RoomEvent
import im.barrage.TokenRefusedException
import im.barrage.test.Line
import im.barrage.test.child
import im.barrage.test.commands
import im.barrage.test.number
import im.barrage.test.parseLine
import im.barrage.test.text
import im.barrage.test.texts
import im.barrage.test.toJson
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.Job
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import okhttp3.OkHttpClient
import java.util.concurrent.ConcurrentLinkedQueue

private val tokenRequests = ConcurrentLinkedQueue<CompletableDeferred<String>>()

fun main(arguments: Array<String>): Unit = runBlocking {
    val settings = parseLine(arguments.single())
    val client = BarrageClient(this) {
        endpoints = settings.texts("endpoints")!!
        token = ::fetchToken
        httpClient = routedClient(settings.child("routes")!!)
    }
    val states = launch { client.state.collect(::reportState) }

    val rooms = mutableMapOf<Long?, Room>()
    val pages = mutableMapOf<Long?, Job>()
    for (command in commands()) {
        val page = command.number("page")
        when (command["do"]) {
            "open" -> pages[page] = launch {
                val room = client.room(command.text("room")!!, this) { recent = 2 }
                rooms[page] = room
                room.events.collect { reportEvent(page, it) }
            }
            "close" -> {
                pages.remove(page)!!.cancel()
                rooms -= page
            }
            "list" -> rooms.forEach(::reportLines)
            "sign-in", "sign-out" -> client.reconnect()
            "token" -> with(tokenRequests.remove()) {
                if (command["refused"] == true) completeExceptionally(TokenRefusedException()) else complete(command.text("token")!!)
            }
            "sync" -> report("synced")
            else -> error("unknown command: $command")
        }
    }
    states.cancel()
    client.close()
}

private suspend fun fetchToken(): String {
    val response = CompletableDeferred<String>()
    tokenRequests += response
    report("token")
    return response.await()
}

/** Connects to each edge over the viewer's own network. */
private fun routedClient(routes: Line): OkHttpClient = OkHttpClient.Builder().addInterceptor { chain ->
    val url = chain.request().url()
    val route = routes.text("${url.host()}:${url.port()}")
    chain.proceed(chain.request().newBuilder().url("http://$route${url.encodedPath()}").build())
}.build()

private fun report(event: String, vararg fields: Pair<String, Any?>) = println(toJson(mapOf("event" to event, *fields)))

private fun reportState(state: ClientState) {
    if (state is ClientState.Connected) report("online", "user" to state.user)
    if (state is ClientState.Closed) report("closed", "error" to "${state.error}")
}

private fun reportLines(page: Long?, room: Room) =
    report("lines", "page" to page, "lines" to room.messages.value.map { mapOf("epoch" to it.epoch, "seq" to it.seq, "text" to it.text) })

private fun reportEvent(page: Long?, event: RoomEvent) {
    when (event) {
        is RoomEvent.Received -> report("message", "page" to page, "seq" to event.message.seq, "text" to event.message.text)
        is RoomEvent.Removed -> report("notice", "page" to page, "seq" to event.retraction?.seq)
        is RoomEvent.Gap -> report("gap", "page" to page, "seq" to event.first, "last" to event.last, "text" to event.reason.name)
        is RoomEvent.Reset -> report("reset", "page" to page)
    }
}
