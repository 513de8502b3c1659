package im.barrage.test

import im.barrage.ErrorCode
import im.barrage.Right
import im.barrage.RoomEvent
import im.barrage.TokenRefusedException
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.Job
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.drop
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.launch
import kotlin.test.assertEquals
import kotlin.test.assertFalse
import kotlin.test.assertTrue

private fun page(messages: String, more: Boolean = true) = """{"reply":{"messages":{"epoch":"e","more":$more,"messages":$messages}}}"""

private fun ack(seq: Int, fields: String = "") = """{"reply":{"published":{"epoch":"e",$fields"seq":$seq}}}"""

private const val NO_HISTORY = """{"role":"member","can":["publish"]}"""

private fun Player.failReconnect() {
    client.reconnect()
    script("""{"closes":true}""")
    script("""{"dial":true,"refused":true}""")
}

/** The list, the state and the events of a room. */
val roomTests: Tests = mapOf(
    "a room is left when its scope is cancelled, with its last screen" to inRoom { first ->
        val screen = Job()
        val second = client.room("r", CoroutineScope(screen)) { recent = 1 }
        val events = start { second.events.toList() }

        // Leaving twice must not count twice.
        first.leave()
        first.leave()
        push(messages(43..43))
        script("""{"wait":1000}""")
        assertEquals(listOf(41, 42), first.seqs)
        assertEquals(listOf(42, 43), second.seqs)
        assertEquals(ErrorCode.NOT_JOINED, start { first.publish("late") }.error.code)

        screen.cancel()
        script("""{"client":{"leave":{"room":"r"}}}""")
        assertEquals(listOf("42", "43 live"), events.result.map(::wordFor))
    },
    "a later screen reads the recent messages that the first one lacks" to inRoom {
        val second = client.room("r") { recent = 5 }
        script("""{"client":{"history":{"from":40,"epoch":"e","limit":3,"reverse":true}}}""")
        script(page(messages(38..40)))
        assertEquals((38..42).toList(), second.seqs)
    },
    "awaitJoined throws a refusal, which the state has too" to scenario {
        val room = client.room("r")
        val joined = start { room.awaitJoined() }
        script("""{"play":"connect"}""")
        script("""{"client":{"join":{"recent":50}}}""")
        script("""{"reply":{"error":{"code":121,"name":"forbidden"}}}""")
        assertEquals(ErrorCode.FORBIDDEN, joined.error.code)
        assertEquals(ErrorCode.FORBIDDEN, room.state.value.error?.code)
    },
    "the state says when the connection is gone, and keeps the rights" to inRoom { room ->
        script("""{"cut":true}""")
        assertFalse(room.state.value.isJoined)
        assertTrue(Right.PUBLISH in room.state.value.can)

        resume()
        assertTrue(room.state.value.isJoined)
    },
    "messages without text do not displace chat" to inRoom(configure = { keep = 3 }) { room ->
        push((43..52).joinToString(",", "[", "]") { """{"seq":$it,"kind":"score","data":"AA=="}""" })
        assertEquals(listOf(41, 42, 50, 51, 52), room.seqs)

        push(messages(53..56))
        assertEquals(listOf(54, 55, 56), room.seqs)
    },
    "ignored messages do not displace chat, and are tombstones in history" to inRoom(configure = { keep = 2 }) { room ->
        client.ignore("eve")
        push("""[{"seq":43,"sender":"eve","text":"a"},{"seq":44,"sender":"eve","text":"b"}]""")
        assertEquals(listOf(41, 42), room.seqs)

        val history = start { room.history() }
        script("""{"client":{"history":{"from":null,"reverse":true}}}""")
        script(page("""[{"seq":44,"sender":"eve","text":"b"}]"""))
        assertEquals(listOf("ignored" to ""), history.result.messages.map { it.gone to it.text })
        assertEquals(43, history.result.next)
    },
    "unignoring brings back what was not retracted in the meantime" to inRoom(configure = { recent = 0 }) { room ->
        client.ignore("bob")
        push(messages(43..43, """{"seq":44,"retracts":41}"""))
        assertEquals(emptyList(), room.seqs)

        client.unignore("bob")
        time.settle()
        assertEquals(listOf(42, 43), room.seqs)
    },
    "history refills a list that an ignored user had filled" to inRoom { room ->
        client.ignore("bob")
        script("""{"client":{"history":{"from":40,"limit":2}}}""")
        script(page(messages(39..40)))
        script("""{"client":{"history":{"from":38,"limit":200}}}""")
        script(page("""[{"seq":38,"sender":"eve","text":"a"}]""", more = false))
        assertEquals(listOf(38), room.seqs)
    },
    "a demoted moderator loses shadowed messages and those of ignored users" to inRoom(MODERATOR) { room ->
        client.ignore("eve")
        push("""[{"seq":43,"sender":"eve","text":"a"},{"seq":44,"sender":"bob","text":"b","shadow":true}]""")
        assertEquals((41..44).toList(), room.seqs)

        script("""{"server":{"room":{"room":"r","rights":$MEMBER}}}""")
        assertEquals(listOf(41, 42), room.seqs)
    },
    "history refills the list after a gap, without what was retracted in it" to inRoom(configure = { recent = 2 }) { room ->
        script("""{"server":{"gap":{"room":"r","first":43,"last":44,"reason":"slow"}}}""")
        script("""{"client":{"history":{"from":44,"limit":2,"reverse":true}}}""")
        script(page(messages(43..43, """{"seq":44,"retracts":42}""")))
        script("""{"client":{"history":{"from":42}}}""")
        script(page(messages(41..41, """{"seq":42,"gone":"retracted"}""")))
        assertEquals(listOf(41, 43), room.seqs)
    },
    "older messages extend the list, unless they were retracted while the page was read" to inRoom(configure = { keep = 2 }) { room ->
        val loaded = start { room.loadOlder(3) }
        script("""{"client":{"history":{"from":40,"limit":3}}}""")
        push("""[{"seq":43,"retracts":39}]""")
        script(page(messages(38..40)))
        script("""{"client":{"history":{"from":37}}}""")
        script(page(messages(30..37)))
        assertEquals(listOf(37, 38, 40, 41, 42), room.seqs)
        assertTrue(loaded.result)

        val last = start { room.loadOlder() }
        script("""{"client":{"history":{"from":36}}}""")
        script("""{"reply":{"error":{"code":131,"name":"trimmed"}}}""")
        assertFalse(last.result)
    },
    "older messages arrive although the full list moves on" to inRoom(configure = { keep = 2 }) { room ->
        start { room.loadOlder(2) }
        script("""{"client":{"history":{"from":40}}}""")
        push(messages(43..44))
        script(page(messages(39..40)))
        assertEquals((39..44).toList(), room.seqs)
    },
    "calls for older messages that overlap share one page" to inRoom { room ->
        val loads = List(10) { start { room.loadOlder(2) } }
        script("""{"client":{"history":{"from":40}}}""")
        script(page(messages(39..40)))
        script("""{"wait":1000}""")
        assertTrue(loads.all { it.result })
    },
    "a paused list takes removals and older messages, and shrinks afterwards" to inRoom(configure = { keep = 2 }) { room ->
        room.setPaused(true)
        start { room.loadOlder(2) }
        script("""{"client":{"history":{"from":40}}}""")
        push(messages(43..99, """{"seq":100,"retracts":41}"""))
        script(page(messages(39..40)))
        assertEquals(listOf(39, 40, 42), room.seqs)

        room.setPaused(false)
        time.settle()
        assertEquals(listOf(98, 99), room.seqs)
    },
    "a purge that leaves few lines ends a pause" to inRoom(configure = { recent = 4 }) { room ->
        push((43..45).joinToString(",", "[", "]") { """{"seq":$it,"sender":"eve","text":"m$it"}""" })
        room.setPaused(true)
        push(messages(46..46, """{"seq":47,"retracts":45}"""))
        assertEquals(listOf(41, 42, 43, 44), room.seqs)

        push("""[{"seq":48,"retracts":44,"purge":"eve"},{"seq":49,"retracts":41}]""")
        assertEquals(listOf(42, 46), room.seqs)
    },
    "older messages enter a list that is paused while they are read" to inRoom { room ->
        start { room.loadOlder(2) }
        script("""{"client":{"history":{"from":40}}}""")
        room.setPaused(true)
        time.settle()
        script(page(messages(39..40)))
        script("""{"client":{"history":{"from":40}}}""")
        script(page(messages(39..40)))
        assertEquals((39..42).toList(), room.seqs)
    },
    "a clear ends a pause" to inRoom { room ->
        room.setPaused(true)
        push("""[{"seq":43,"retracts":43,"purge":"*","cleared":true}]""")
        push(messages(44..44))
        assertEquals(listOf(44), room.seqs)
    },
    "after a raid is purged, history refills the list from before the raid" to inRoom(configure = { keep = 2 }) { room ->
        val seen = collect(room)
        push((43..400).joinToString(",", "[", "]") { """{"seq":$it,"sender":"eve","text":"raid"}""" })
        push("""[{"seq":401,"retracts":400,"purge":"eve"}]""")

        fun tombstones(seqs: IntRange) = seqs.map { """{"seq":$it,"sender":"eve","gone":"retracted"}""" }
        script("""{"client":{"history":{"from":398}},"within":[0,3000]}""")
        script(page("${tombstones(397..398)}"))
        script("""{"client":{"history":{"from":396,"limit":200}}}""")
        script(page("${tombstones(197..396)}"))
        script("""{"client":{"history":{"from":196}}}""")
        script(page(messages(1..42, *tombstones(43..196).toTypedArray()), more = false))

        assertEquals(listOf(41, 42), room.seqs)
        assertEquals(listOf("Removed", "Restored"), seen.takeLast(2))
    },
    "a slow collector gets no more messages of a user who is now ignored" to inRoom { room ->
        val seen = mutableListOf<String>()
        start {
            room.events.collect {
                seen += wordFor(it)
                delay(100)
            }
        }
        push(messages(43..80))
        client.ignore("bob")
        time.pass(10_000)
        assertEquals(listOf("41", "Removed"), seen)
    },
    "signing out discards the messages and the rights" to {
        var isSignedIn = true
        inRoom(MODERATOR, token = { if (isSignedIn) "token" else throw TokenRefusedException() }) { room ->
            isSignedIn = false
            client.reconnect()
            time.pass(0)
            assertEquals(emptyList(), room.seqs + client.room("r").also { time.settle() }.seqs)

            isSignedIn = true
            client.reconnect()
            time.pass(0)
            assertEquals(emptySet(), room.state.value.can)
        }()
    },
    "a user without history gets the list back after a failed reconnect" to inRoom(NO_HISTORY) { room ->
        val seen = collect(room)
        failReconnect()
        assertEquals(emptyList(), room.seqs)
        assertEquals(emptySet(), room.state.value.can)

        resume(rights = NO_HISTORY)
        assertEquals(listOf(41, 42), room.seqs)
        assertEquals(listOf("41", "42", "Reset", "Restored"), seen)
    },
    "nothing reveals a signed-out user's list" to inRoom(NO_HISTORY) { room ->
        client.ignore("bob")
        failReconnect()
        val seen = collect(room)
        client.unignore("bob")
        val second = client.room("r")
        val seenBySecond = collect(second)

        assertEquals(emptyList(), room.seqs + second.seqs)
        assertEquals(emptyList(), seen + seenBySecond)

        resume(user = "eve", rights = NO_HISTORY)
        assertEquals(emptyList(), room.seqs + second.seqs)
        assertEquals(listOf("Reset"), seen)
    },
    "a returning user does not get back what was retracted or is for moderators" to inRoom(MODERATOR) { room ->
        push("""[{"seq":43,"sender":"bob","text":"m43","shadow":true}]""")
        failReconnect()
        val events = mutableListOf<RoomEvent>()
        start { room.events.toList(events) }

        val missed = """[{"seq":44,"retracts":41},{"seq":45,"sender":"bob","text":"m45"}]"""
        script(
            """
            {"play":"again"}
            {"client":{"join":{"since":43}}}
            {"reply":{"joined":{"room":"r","epoch":"e","head":45,"recovered":true,"rights":$NO_HISTORY,"messages":$missed}}}
            """,
        )

        assertEquals(listOf(42, 45), room.seqs)
        assertEquals(listOf(42L), events.filterIsInstance<RoomEvent.Restored>().single().messages.map { it.seq })
    },
    "a returning user's list waits for the whole backlog, also over a broken link" to inRoom(NO_HISTORY) { room ->
        fun resumeAt(since: Int, head: Int, missed: String) = script(
            """
            {"play":"again"}
            {"client":{"join":{"since":$since}}}
            {"reply":{"joined":{"room":"r","epoch":"e","head":$head,"recovered":true,"rights":$NO_HISTORY,"messages":$missed}}}
            """,
        )
        failReconnect()
        val seen = collect(room)

        resumeAt(since = 42, head = 44, missed = messages(43..43))
        val second = client.room("r")
        val seenLate = collect(room)
        assertEquals(emptyList(), room.seqs + second.seqs)

        script("""{"cut":true}""")
        resumeAt(since = 43, head = 45, missed = messages(44..44))
        assertEquals(emptyList(), room.seqs + second.seqs)

        push("""[{"seq":45,"retracts":41}]""")
        assertEquals(listOf(42, 43, 44), room.seqs)
        assertEquals(listOf(42, 43, 44), second.seqs)
        assertEquals(listOf("43", "44", "Removed", "Restored"), seen)
        assertEquals(seen, seenLate)
    },
    "a page that was requested before a clear stays out of the list" to inRoom { room ->
        start { room.loadOlder() }
        script("""{"client":{"history":{}}}""")
        push("""[{"seq":43,"retracts":43,"purge":"*","cleared":true}]""")
        script(page(messages(39..40)))
        assertEquals(emptyList(), room.seqs)
    },
    "the user's own message is listed although a sample leaves it out" to inRoom { room ->
        start { room.publish("darn") }
        script("""{"client":{"publish":{}}}""")
        push(messages(44..44), """"dropped":1,""")
        script(ack(43, """"verdict":"mask","text":"****","""))
        assertEquals(listOf("bob m42", "Ada ****", "bob m44"), room.messages.value.drop(1).map { "${it.name} ${it.text}" })
    },
    "a late acknowledgement does not bring back a retracted message" to inRoom { room ->
        start { room.publish("a") }
        script("""{"client":{"publish":{}}}""")
        push("""[{"seq":43,"sender":"ada","gone":"retracted"}]""")
        script(ack(43))
        assertEquals(listOf(41, 42), room.seqs)
    },
    "a message is an event once, although its acknowledgement came first" to inRoom { room ->
        start { room.publish("a") }
        script("""{"client":{"publish":{}}}""")
        script(ack(43))
        val seen = collect(room)
        push("""[{"seq":43,"sender":"ada","text":"a"}]""")
        assertEquals(listOf("41", "42", "43 live"), seen)
        assertEquals(listOf(41, 42, 43), room.seqs)
    },
    "the list and the state have an event's effect before a collector gets the event" to inRoom { room ->
        val seen = mutableListOf<String>()
        scope.launch(Dispatchers.Unconfined) {
            room.events.drop(2).collect { seen += "${wordFor(it)} ${room.seqs.last()} ${room.state.value.error?.code}" }
        }
        push(messages(43..43))
        script("""{"server":{"sanction":{"room":"r","action":"ban"}}}""")
        assertEquals(listOf("43 live 43 null", "Sanctioned 43 banned", "Lost 43 banned"), seen)
    },
    "a slow collector starts again from the list, whose messages are not live" to inRoom(configure = { keep = 2 }) { room ->
        val gate = CompletableDeferred<Unit>()
        val seen = mutableListOf<String>()
        start {
            room.events.collect {
                gate.await()
                seen += wordFor(it)
            }
        }

        push(messages(43..10_043))
        time.pass(3_000)
        gate.complete(Unit)
        time.settle()
        assertEquals(listOf("41", "Reset", "10042", "10043"), seen)
    },
    "a cancelled publish is not sent again" to inRoom { room ->
        val first = start { room.publish("a") }
        start { room.publish("b") }
        script("""{"client":{"publish":{"text":"a"}}}""")
        script("""{"client":{"publish":{"text":"b"}}}""")
        script("""{"cut":true}""")
        first.cancel()
        resume()
        script("""{"client":{"publish":{"text":"b","order":1}}}""")
    },
    "a message is not sent for the user after the next" to inRoom { room ->
        client.reconnect()
        val published = start { room.publish("a") }
        client.reconnect()
        time.settle()
        assertEquals(ErrorCode.USER_CHANGED, published.error.code)
    },
    "reactions are watched after each join, and totals only grow" to inRoom(configure = { reactions = true }) { room ->
        fun totals(count: Int) = """{"reply":{"reactions":{"room":"r","epoch":"e","totals":[{"kind":"heart","total":$count}]}}}"""
        script("""{"client":{"watch_reactions":{"room":"r"}}}""")
        script(totals(7))
        script("""{"cut":true}""")
        assertEquals(ErrorCode.UNREACHABLE, start { room.react("heart") }.error.code)

        resume()
        script("""{"client":{"watch_reactions":{"room":"r"}}}""")
        script(totals(5))
        assertEquals(mapOf("heart" to 7L), room.state.value.reactions)
    },
)
