// Inside this package, times and durations are milliseconds, as on the wire.
package im.barrage.internal

import kotlinx.coroutines.CoroutineDispatcher
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.ExperimentalCoroutinesApi
import kotlinx.coroutines.Job
import kotlinx.coroutines.SupervisorJob
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import kotlinx.coroutines.withContext
import kotlin.math.abs
import kotlin.random.Random

/**
 * Runs a client's code one task at a time, in the order of arrival. All state of this package belongs to it, so there are no locks.
 *
 * The app's token provider may block, so it runs on [blocking] instead.
 */
@OptIn(ExperimentalCoroutinesApi::class)
internal class Loop(
    private val dispatcher: CoroutineDispatcher = Dispatchers.Default.limitedParallelism(1),
    val blocking: CoroutineDispatcher = Dispatchers.IO,
    private val clock: () -> Long = SleepClock()::now,
) {
    /** It is never cancelled, because calls on a closed client still get their error from it. */
    val scope = CoroutineScope(SupervisorJob() + dispatcher)

    val now: Long get() = clock()

    fun post(task: suspend () -> Unit): Job = scope.launch { task() }

    suspend fun <T> call(task: suspend () -> T): T = withContext(dispatcher) { task() }

    /** Whether [due] is so long ago that the app must have been suspended. */
    fun overslept(due: Long): Boolean = now - due > 2_000
}

/** A timer that can be set again. */
internal class Alarm(private val loop: Loop) {
    private var job: Job? = null

    val isSet: Boolean get() = job != null

    fun set(wait: Long, action: () -> Unit) {
        cancel()
        job = loop.post {
            delay(wait)
            job = null
            action()
        }
    }

    fun cancel() {
        job?.cancel()
        job = null
    }
}

/** A time that never goes back, and includes the device's sleep. [System.nanoTime] stops then, so it adds the wall clock's forward jumps. */
internal class SleepClock(
    private val awake: () -> Long = { System.nanoTime() / 1_000_000 },
    private val wall: () -> Long = System::currentTimeMillis,
) {
    private val start = awake()
    private var offset = wall() - start
    private var slept = 0L

    @Synchronized
    fun now(): Long {
        val awakeNow = awake()
        val jump = wall() - awakeNow - offset

        // Smaller differences between the clocks are rounding or drift.
        if (abs(jump) >= 100) {
            offset += jump
            slept += maxOf(0, jump)
        }
        return awakeNow - start + slept
    }
}

/** Returns a random number from [low] to [high]. */
internal fun between(low: Long, high: Long): Long = if (high <= low) low else Random.nextLong(low, high + 1)

/** Doubles [base] for each failure, up to [limit]. */
internal fun backoff(base: Long, limit: Long, failures: Int): Long = minOf(limit, base shl minOf(failures, 20))

/** Returns a child of this scope that calls [action] when it is cancelled, at once if the scope is cancelled already. */
internal fun CoroutineScope.whenCancelled(action: () -> Unit): Job = launch(Dispatchers.Unconfined, CoroutineStart.UNDISPATCHED) {
    try {
        awaitCancellation()
    } finally {
        action()
    }
}
