package im.barrage.internal

import im.barrage.Message

/** The rules of a room that are the same for all members. */
internal data class RoomRules(private val json: Json, private val epoch: String) {
    private val settings = json.child("settings") ?: Json()

    val slowMode = json.long("slow_mode_ms")
    val messageBytes = json.int("message_bytes")
    val writers = settings.string("writers", "everybody")
    val pinned = settings.child("pinned")?.let { Message(it, it.string("epoch", epoch)) }
    val data = settings.bytes("data")
}
