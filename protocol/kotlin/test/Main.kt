package im.barrage.test

import kotlin.system.exitProcess

typealias Tests = Map<String, () -> Unit>

/** Runs the tests whose names contain the argument, or all. The current folder must be protocol/kotlin. */
fun main(arguments: Array<String>) {
    val tests = vectorTests() + roomTests + moderationTests + clientTests + transportTests + surfaceTests

    // An exception in the client's loop reaches no caller.
    var uncaught: Throwable? = null
    Thread.setDefaultUncaughtExceptionHandler { _, error -> uncaught = error }

    val selected = tests.filterKeys { arguments.firstOrNull().orEmpty() in it }
    val failures = selected.count { (name, test) ->
        uncaught = null
        val thrown = runCatching(test).exceptionOrNull()
        val error = uncaught ?: thrown
        if (error != null) println("FAIL: $name\n${error.stackTraceToString().lines().take(8).joinToString("\n")}")
        error != null
    }

    println("${selected.size} tests, $failures failed")
    exitProcess(if (failures == 0 && selected.isNotEmpty()) 0 else 1)
}
