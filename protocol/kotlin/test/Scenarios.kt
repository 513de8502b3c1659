package im.barrage.test

import im.barrage.BarrageException
import im.barrage.Room
import im.barrage.RoomEvent
import im.barrage.RoomOptions
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.ExperimentalCoroutinesApi
import kotlinx.coroutines.launch

const val MEMBER = """{"role":"member","can":["publish","react","history","report"]}"""
const val MODERATOR = """{"role":"moderator","can":["publish","history","moderate"]}"""
private const val FEATURES = """["other_user","reply_to","clear","mute_purge","history_user"]"""

/** Returns a JSON list of messages from bob, followed by [more]. */
fun messages(seqs: Iterable<Int>, vararg more: String): String =
    (seqs.map { """{"seq":$it,"sender":"bob","text":"m$it"}""" } + more).joinToString(",", "[", "]")

/** A test that begins as ada in the room r, whose list has 41 and 42. No line needs to name what the app sees. */
internal fun inRoom(
    rights: String = MEMBER,
    configure: RoomOptions.() -> Unit = {},
    token: suspend () -> String = { "token" },
    body: Player.(Room) -> Unit,
): () -> Unit =
    scenario(mapOf("history" to "named"), { this.token = token }) {
        val room = client.room("r") {
            recent = 2
            configure()
        }
        script(
            """
            {"play":"connect","connected":{"name":"Ada","features":$FEATURES}}
            {"client":{"join":{"room":"r"}}}
            {"reply":{"joined":{"room":"r","epoch":"e","head":42,"first":1,"rights":$rights,"messages":${messages(41..42)}}}}
            """,
        )
        body(room)
    }

internal fun Player.push(messages: String, fields: String = "") = script(
    """{"server":{"batch":{"room":"r",$fields"messages":$messages}}}""",
)

/** Joins r again on a new connection. */
internal fun Player.resume(user: String = "ada", rights: String = MEMBER) = script(
    """
    {"play":"again","connected":{"user":"$user","features":$FEATURES}}
    {"client":{"join":{"room":"r"}}}
    {"reply":{"joined":{"room":"r","epoch":"e","head":42,"first":1,"recovered":${user == "ada"},"rights":$rights}}}
    """,
)

/** Returns a list that gets a word for each event of the room. */
internal fun Player.collect(room: Room): List<String> {
    val seen = mutableListOf<String>()
    scope.launch { room.events.collect { seen += wordFor(it) } }
    time.settle()
    return seen
}

fun wordFor(event: RoomEvent): String = when (event) {
    is RoomEvent.Received -> "${event.message.seq}${if (event.isLive) " live" else ""}"
    else -> event.javaClass.simpleName
}

val Room.seqs: List<Int> get() = messages.value.map { it.seq.toInt() }

@OptIn(ExperimentalCoroutinesApi::class)
val <T> Deferred<T>.result: T get() = getCompleted()

@OptIn(ExperimentalCoroutinesApi::class)
val Deferred<*>.error: BarrageException get() = getCompletionExceptionOrNull() as BarrageException
