// A viewer and a moderator who use every command against a real server. The arguments are an endpoint, and the tokens of the users
// ada, eve and the moderator mia. The program fails if a command has not had its effect.
package im.barrage.test.moderator

import im.barrage.BarrageClient
import im.barrage.BarrageException
import im.barrage.ErrorCode
import im.barrage.Right
import im.barrage.Room
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.runBlocking
import okio.ByteString
import kotlin.test.assertEquals
import kotlin.test.assertFailsWith
import kotlin.test.assertTrue
import kotlin.time.Duration
import kotlin.time.Duration.Companion.hours
import kotlin.time.Duration.Companion.minutes

fun main(arguments: Array<String>): Unit = runBlocking {
    val (ada, eve, mia) = arguments.drop(1).map { userToken ->
        val client = BarrageClient(this) {
            endpoints = listOf(arguments[0])
            token = { userToken }
        }
        client.room("kotlin").also { it.awaitJoined() }
    }

    replyAndReport(ada, eve, mia)
    sanction(ada, eve, mia)
    arrange(ada, mia)
    coroutineContext.cancelChildren()
}

/** Waits until the room lists these texts. The output says where a test has got stuck. */
private suspend fun Room.awaitTexts(vararg texts: String) = println(texts.toList()).let {
    messages.first { list -> list.map { it.text } == texts.toList() }
}

private suspend fun replyAndReport(ada: Room, eve: Room, mia: Room) {
    eve.publish("rude")
    val rude = ada.awaitTexts("rude").single()
    ada.publish("你好 👋", replyTo = rude, kind = "note", data = ByteString.of(0, -1))
    val reply = eve.awaitTexts("rude", "你好 👋").last()
    assertEquals(listOf(rude.seq, "note", ByteString.of(0, -1)), listOf(reply.replyTo, reply.kind, reply.data))

    ada.report(rude, "insult")
    eve.report(reply)
    mia.state.first { it.reviewCount == 2 }
    val (first, second) = mia.moderation.review()
    assertEquals(listOf("rude", "insult", listOf(reply.sender)), listOf(first.message.text, first.reason, first.reporters))

    mia.moderation.deny(first)
    mia.moderation.approve(second)
    assertEquals(ErrorCode.DECIDED, assertFailsWith<BarrageException> { mia.moderation.deny(second) }.code)
    ada.awaitTexts("你好 👋")
    mia.state.first { it.reviewCount == 0 }
}

private suspend fun sanction(ada: Room, eve: Room, mia: Room) {
    eve.publish("again")
    val user = mia.awaitTexts("你好 👋", "again").last().sender
    assertEquals(listOf("again"), mia.moderation.historyOf(user).messages.filter { it.isVisible }.map { it.text })

    mia.moderation.mute(user, 1.hours, "calm down", purge = true)
    mia.moderation.mute(user, 1.minutes, keepLonger = true)
    ada.awaitTexts("你好 👋")
    val refusal = assertFailsWith<BarrageException> { eve.publish("muted") }
    assertEquals(ErrorCode.MUTED, refusal.code)
    assertTrue(refusal.retryAfter!! > 50.minutes)

    mia.moderation.unmute(user)
    mia.moderation.ban(user, Duration.INFINITE)
    assertEquals(ErrorCode.BANNED, eve.state.first { it.error != null }.error?.code)

    mia.moderation.unban(user)
    eve.state.first { Right.PUBLISH in it.can }
    eve.publish("back")
    ada.awaitTexts("你好 👋", "back")
    mia.moderation.purge(user)
    ada.awaitTexts("你好 👋")
}

private suspend fun arrange(ada: Room, mia: Room) {
    val message = mia.awaitTexts("你好 👋").single()
    mia.moderation.pin(message)
    ada.state.first { it.pinned?.id == message.id }
    mia.moderation.unpin()
    ada.state.first { it.pinned == null }

    mia.moderation.setSlowMode(1.minutes)
    ada.state.first { it.slowMode == 1.minutes }

    mia.publish("last")
    mia.moderation.retract(message)
    ada.awaitTexts("last")
    mia.moderation.clear()
    ada.awaitTexts()
}
