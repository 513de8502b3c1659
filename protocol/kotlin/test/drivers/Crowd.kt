// Clients for the Go tests on real processes. Each line of the input joins a room or publishes, and each line of the output is an
// event for the checker.
package im.barrage.test.crowd

import im.barrage.BarrageClient
import im.barrage.ClientState
import im.barrage.PublishException
import im.barrage.PublishOutcome
import im.barrage.Room
import im.barrage.RoomEvent
import im.barrage.test.Line
import im.barrage.test.commands
import im.barrage.test.text
import im.barrage.test.texts
import im.barrage.test.toJson
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.flow.filterIsInstance
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking

fun main(): Unit = runBlocking {
    val members = mutableMapOf<String, Member>()
    for (command in commands()) {
        val name = command.text("client")!!
        val id = command.text("publish")
        if (id == null) members[name] = join(name, command) else launch { members.getValue(name).publish(id) }
    }
    coroutineContext.cancelChildren()
}

private suspend fun CoroutineScope.join(name: String, command: Line): Member {
    val client = BarrageClient(this) {
        endpoints = command.texts("endpoints")!!
        token = { command.text("token")!! }
    }
    val room = client.room(command.text("join")!!) { recent = 0 }
    room.awaitJoined()

    val member = Member(name, room)
    member.report("join")
    launch { room.events.collect(member::onEvent) }
    launch { client.state.filterIsInstance<ClientState.Connected>().collect { member.report("reconnect", "reason" to it.region) } }
    return member
}

private class Member(private val name: String, private val room: Room) {
    suspend fun publish(id: String) {
        try {
            val published = room.publish(id)
            report("ack", "id" to id, "epoch" to published.epoch, "seq" to published.seq)
        } catch (error: PublishException) {
            report(if (error.outcome == PublishOutcome.UNKNOWN) "unknown" else "refused", "id" to id, "reason" to "$error")
        }
    }

    fun onEvent(event: RoomEvent) {
        if (event is RoomEvent.Received) with(event.message) { report("deliver", "epoch" to epoch, "seq" to seq, "id" to text) }
        if (event is RoomEvent.Gap) with(event) { report("gap", "epoch" to epoch, "first" to first, "last" to last, "reason" to "$reason") }
    }

    fun report(kind: String, vararg fields: Pair<String, Any?>) =
        println(toJson(mapOf("kind" to kind, "client" to name, "room" to room.name, *fields)))
}
