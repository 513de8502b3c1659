package im.barrage.test

import im.barrage.BarrageClient
import im.barrage.BarrageException
import im.barrage.ClientState
import im.barrage.GapReason
import im.barrage.Message
import im.barrage.PublishException
import im.barrage.Room
import im.barrage.RoomEvent
import im.barrage.RoomState
import im.barrage.Sanction
import im.barrage.internal.Json
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.launch

/** The application of the vectors. It acts on `app` lines, and describes what it is told in the terms of `sees` lines. */
class App(val client: BarrageClient, private val scope: CoroutineScope, private val see: (String, Line) -> Unit) {
    val rooms = mutableMapOf<String, Room>()

    /** The epoch that the server has last named for each room. */
    val epochs = mutableMapOf<String, String>()
    private var user = ""

    init {
        scope.launch {
            client.state.collect { state ->
                if (state is ClientState.Connected) user = state.user
                if (state is ClientState.Closed) see("closed", mapOf("code" to state.error.code.name))
            }
        }
    }

    fun act(line: Line) {
        val room = rooms[line.text("room")]
        when (line["app"]) {
            "join" -> join(line)
            "leave" -> room!!.leave()
            "publish" -> scope.launch { publish(room!!, line) }
            "react" -> unchecked { room!!.react(line.text("kind")!!) }
            "report" -> unchecked { room!!.report(messageOf(room, line.number("seq")!!), line.text("reason").orEmpty()) }
            "ignore" -> client.ignore(line.text("user")!!)
            "unignore" -> client.unignore(line.text("user")!!)
            "background" -> client.setForeground(line["on"] != true)
            "reconnect" -> client.reconnect()
            else -> error("unknown action")
        }
    }

    private fun unchecked(call: suspend () -> Unit) = scope.launch {
        runCatching { call() }.onFailure { if (it !is BarrageException) throw it }
    }

    private fun messageOf(room: Room, seq: Long) = Message(Json.parse("""{"seq":$seq}"""), epochs.getValue(room.name))

    private fun join(line: Line) {
        val room = client.room(line.text("room")!!) {
            recent = line.number("recent")?.toInt() ?: 0
            deliverRate = line.number("deliver_rate")?.toInt()
        }
        rooms[room.name] = room
        scope.launch { room.events.collect { describe(room, it) } }
        scope.launch { room.state.collect { if (it.isJoined) describe(it) } }
    }

    private suspend fun publish(room: Room, line: Line) {
        try {
            val published = room.publish(
                line.text("text")!!.repeat(line.number("repeat")?.toInt() ?: 1),
                replyTo = line.number("reply_to")?.let { messageOf(room, it) },
                key = line.text("key"),
                traceparent = line.text("traceparent"),
            )
            val fields = mapOf("seq" to published.seq, "duplicate" to published.isDuplicate, "text" to published.maskedText)
            see("accepted", fields + ("publish" to line["as"]))
        } catch (error: PublishException) {
            see("refused", mapOf("publish" to line["as"], "code" to error.code.name, "seq" to error.seq, "outcome" to error.outcome.name))
        }
    }

    private fun describe(room: Room, event: RoomEvent) {
        when (event) {
            is RoomEvent.Received -> with(event.message) {
                see("message", mapOf("seq" to seq, "text" to text, "sender" to sender, "epoch" to epoch, "live" to event.isLive))
            }
            is RoomEvent.Gap -> {
                val reason = if (event.reason == GapReason.SAMPLED) "merged" else event.reason.name
                see("gap", mapOf("first" to event.first, "last" to event.last, "epoch" to event.epoch, "reason" to reason))
            }
            is RoomEvent.Sanctioned -> see("sanction", describe(event.sanction))
            is RoomEvent.Reset -> if (event.isUserChanged) see("reset", mapOf("room" to room.name))
            is RoomEvent.Lost -> if (client.state.value !is ClientState.Closed) {
                see("lost", mapOf("room" to room.name, "code" to event.error.code.name, "sanction" to describe(event.error.sanction)))
            }
        }
    }

    private fun describe(state: RoomState) {
        see("presence", mapOf("members" to state.members.toLong()))

        val rules = mapOf(
            "user" to user,
            "slow_mode_ms" to state.slowMode.inWholeMilliseconds,
            "message_bytes" to state.messageBytes.toLong(),
            "role" to if (state.mute == null) state.role else "muted",
            "can" to state.can.associate { it.name to true },
            "sanction" to describe(state.mute),
        )
        see("rules", rules)
    }

    private fun describe(sanction: Sanction?): Line = mapOf(
        "action" to sanction?.action,
        "reason" to sanction?.reason,
        "until_ms" to sanction?.untilMillis,
        "by_rights" to sanction?.isByRights,
    )
}
