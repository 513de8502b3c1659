package im.barrage.internal

import im.barrage.GapReason
import im.barrage.Message
import im.barrage.RoomEvent

/** Checks the order of a room's messages, and keeps the position to resume from (protocol section 4). */
internal class Reader(private val listener: Listener) {
    interface Listener {
        /** Gets each entry of the log once, in order. That includes tombstones and retractions. */
        fun onEntry(entry: Message, isLive: Boolean)

        fun onGap(gap: RoomEvent.Gap)

        /** The entries from [seq] on follow. Nothing is known about earlier ones. */
        fun onStart(seq: Long)
    }

    var epoch = ""
        private set

    /** The last seq that was processed. Null before the first join. */
    var seq: Long? = null
    private var headAtJoin = 0L

    /** Whether all that the room had at the last join has been processed. */
    val isCaughtUp: Boolean get() = (seq ?: -1) >= headAtJoin

    fun joined(reply: Json) {
        epoch = reply.string("epoch")
        headAtJoin = reply.long("head")

        val missed = reply.child("gap")
        if (missed != null) gap(missed)

        if (!reply.flag("recovered")) {
            val first = reply.children("messages").firstOrNull()?.long("seq")
            val position = if (first != null) first - 1 else missed?.long("last", headAtJoin) ?: headAtJoin
            seq = position
            listener.onStart(position + 1)
        }
        batch(reply)
    }

    fun batch(batch: Json) {
        val isSample = batch.long("merged") + batch.long("dropped") > 0
        for (json in batch.children("messages")) {
            val entry = Message(json, epoch)
            val next = (seq ?: 0) + 1
            if (entry.seq < next) continue

            if (entry.seq > next) {
                if (!isSample) throw InvalidFrameException("expected seq $next, got ${entry.seq}")
                listener.onGap(RoomEvent.Gap(epoch, next, entry.seq - 1, GapReason.SAMPLED))
            }
            seq = entry.seq
            listener.onEntry(entry, isLive = entry.seq > headAtJoin)
        }
    }

    fun gap(json: Json) {
        val gap = RoomEvent.Gap(json.string("epoch", epoch), json.long("first"), json.long("last"), GapReason(json.string("reason")))
        if (gap.epoch != epoch) headAtJoin = 0
        epoch = gap.epoch
        seq = gap.last

        listener.onGap(gap)
        listener.onStart(gap.last + 1)
    }
}
