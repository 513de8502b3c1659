package im.barrage.test

import im.barrage.ErrorCode
import kotlinx.coroutines.ExperimentalCoroutinesApi
import kotlin.test.assertEquals
import kotlin.test.assertIs
import kotlin.test.assertTrue
import kotlin.time.Duration
import kotlin.time.Duration.Companion.minutes

private const val DONE = """{"reply":{"moderated":{}}}"""

/** Reports and a moderator's actions. The tests on real servers check that the server understands each command. */
@OptIn(ExperimentalCoroutinesApi::class)
val moderationTests: Tests = mapOf(
    "a repeated mute does not overtake the unmute after it" to inRoom(MODERATOR) { room ->
        start { room.moderation.mute("eve", 1.minutes) }
        val unmuted = start { room.moderation.unmute("eve") }
        script(
            """
            {"client":{"moderate":{"action":"mute","user":"eve","duration_ms":60000}}}
            {"reply":{"error":{"code":204,"name":"unavailable"}}}
            {"client":{"moderate":{"action":"mute"}},"within":[100,300]}
            $DONE
            {"client":{"moderate":{"action":"unmute"}}}
            $DONE
            """,
        )
        assertTrue(unmuted.isCompleted)
    },
    "only an infinite duration bans forever" to inRoom(MODERATOR) { room ->
        assertIs<IllegalArgumentException>(start { room.moderation.ban("eve", Duration.ZERO) }.getCompletionExceptionOrNull())

        start { room.moderation.ban("eve", Duration.INFINITE) }
        script("""{"client":{"moderate":{"action":"ban","duration_ms":null}}}""")
        script(DONE)
    },
    "a clear is not repeated" to inRoom(MODERATOR) { room ->
        val cleared = start { room.moderation.clear() }
        script("""{"client":{"moderate":{"action":"clear"}}}""")
        script("""{"cut":true}""")
        resume(rights = MODERATOR)
        script("""{"wait":5000}""")
        assertEquals(ErrorCode.UNREACHABLE, cleared.error.code)
    },
    "a report waits for the connection, but not for another user's" to inRoom { room ->
        val message = room.messages.value.first()
        script("""{"cut":true}""")
        start { room.report(message, "spam") }
        resume()
        script("""{"client":{"moderate":{"action":"report","seq":41,"epoch":"e","reason":"spam"}}}""")
        script(DONE)

        script("""{"down":true}""")
        script("""{"cut":true}""")
        val report = start { room.report(message) }
        script("""{"down":false}""")
        client.reconnect()
        resume(user = "eve")
        assertEquals(ErrorCode.USER_CHANGED, report.error.code)
    },
    "an action is not sent after the device has slept past its timeout" to inRoom(MODERATOR) { room ->
        script("""{"cut":true}""")
        val banned = start { room.moderation.ban("eve", 1.minutes) }
        time.sleep(3_600_000)
        resume(rights = MODERATOR)
        script("""{"wait":1000}""")
        assertEquals(ErrorCode.TIMEOUT, banned.error.code)
    },
    "what an older edge would misunderstand is not sent" to scenario {
        script("""{"play":"lobby"}""")
        val room = app.rooms.getValue("lobby")
        val calls = listOf(
            start { room.moderation.mute("eve", 1.minutes, purge = true) },
            start { room.moderation.clear() },
            start { room.moderation.historyOf("eve") },
            start { room.publish("a", replyTo = room.messages.value.first()) },
        )
        script("""{"wait":1000}""")
        calls.forEach { assertEquals(ErrorCode.UNSUPPORTED, it.error.code) }
    },
    "a reason that would make the edge close the connection is not sent" to inRoom { room ->
        val report = start { room.report(room.messages.value.first(), "x".repeat(70_000)) }
        script("""{"wait":1000}""")
        assertEquals(ErrorCode.TOO_LARGE, report.error.code)
    },
)
