package im.barrage.test

import kotlinx.coroutines.CancellableContinuation
import kotlinx.coroutines.CoroutineDispatcher
import kotlinx.coroutines.Delay
import kotlinx.coroutines.DisposableHandle
import kotlinx.coroutines.ExperimentalCoroutinesApi
import kotlinx.coroutines.InternalCoroutinesApi
import java.util.PriorityQueue
import kotlin.coroutines.CoroutineContext

/** Runs coroutines on the test's thread, with a clock that only the test moves. */
@OptIn(InternalCoroutinesApi::class, ExperimentalCoroutinesApi::class)
class VirtualTime : CoroutineDispatcher(), Delay {
    private class Timer(val due: Long, val number: Int, val task: Runnable)

    private val tasks = ArrayDeque<Runnable>()
    private val timers = PriorityQueue(compareBy<Timer>({ it.due }, { it.number }))
    private var timerCount = 0
    private var awake = 0L
    private var slept = 0L

    val now: Long get() = awake + slept
    val pendingTimers: Int get() = timers.size

    /** The device sleeps: the clock moves, but the timers do not. */
    fun sleep(duration: Long) {
        slept += duration
    }

    /** Runs all tasks that are ready. */
    fun settle() {
        while (tasks.isNotEmpty()) tasks.removeFirst().run()
    }

    /** Lets up to [duration] pass, one timer at a time. Returns whether [until] has become true. */
    fun pass(duration: Long, until: () -> Boolean = { false }): Boolean {
        val end = awake + duration
        settle()
        while (!until()) {
            val timer = timers.peek()?.takeIf { it.due <= end }
            awake = timer?.due ?: maxOf(awake, end)
            if (timer == null) return false

            timers.remove().task.run()
            settle()
        }
        return true
    }

    override fun dispatch(context: CoroutineContext, block: Runnable) {
        tasks += block
    }

    override fun scheduleResumeAfterDelay(timeMillis: Long, continuation: CancellableContinuation<Unit>) {
        val handle = invokeOnTimeout(timeMillis, { with(continuation) { resumeUndispatched(Unit) } }, continuation.context)
        continuation.invokeOnCancellation { handle.dispose() }
    }

    override fun invokeOnTimeout(timeMillis: Long, block: Runnable, context: CoroutineContext): DisposableHandle {
        val timer = Timer(awake + timeMillis, timerCount++, block)
        timers += timer
        return DisposableHandle { timers -= timer }
    }
}
