package im.barrage.test

import im.barrage.ClientOptions
import kotlinx.coroutines.cancel
import java.io.File
import kotlin.test.assertEquals

/** The optional features of docs/reference/client-authors.md that this SDK does not have. */
private val LACKS = setOf("staying_out", "keeping_position", "old_rights")

/** The client's waits are random, so each test runs several times. */
private const val RUNS = 10

private val folder = File("../testdata/behaviour")
private val parts = read(folder.resolve("parts.jsonl"), "part")

/** The behaviour vectors that all SDKs share. */
fun vectorTests(): Tests {
    val all = folder.listFiles()!!.filter { it.extension == "jsonl" }.flatMap { read(it, "test").values }
    val applicable = all.filter { lines -> lines.first().texts("needs").orEmpty().none { it in LACKS } }
    println("${applicable.size} of ${all.size} shared vectors apply")

    return applicable.associate { lines ->
        lines.first().text("test")!! to scenario(lines.first()) { playAll(lines.drop(1) + mapOf("wait" to 0L)) }
    }
}

/** A test in virtual time. It also checks that cancelling the client's scope leaves no timer. */
internal fun scenario(
    head: Line = emptyMap(),
    configure: ClientOptions.() -> Unit = {},
    discovery: suspend () -> String = { error("discovery is not configured") },
    body: Player.() -> Unit,
): () -> Unit = {
    repeat(RUNS) {
        val player = Player(head, configure, discovery)
        player.body()

        player.scope.cancel()
        player.time.pass(0)
        assertEquals(0, player.time.pendingTimers, "timers that are left after closing")
    }
}

/** Replaces a `play` line by the lines of its part. */
fun unfold(line: Line): List<Line> {
    val name = line.text("play") ?: return listOf(line)
    return parts.getValue(name).drop(1).flatMap(::unfold).mapIndexed { index, original ->
        val result = original.toMutableMap()
        if (index == 0 && "within" in line) result["within"] = line["within"]

        val connected = original.child("reply")?.child("connected")
        if (connected != null) result["reply"] = mapOf("connected" to connected + line.child("connected").orEmpty())
        result
    }
}

private fun read(file: File, heading: String): Map<String, List<Line>> {
    val groups = LinkedHashMap<String, MutableList<Line>>()
    for (line in file.readLines().map(::parseLine)) {
        line.text(heading)?.let { groups[it] = mutableListOf() }
        groups.values.lastOrNull()?.add(line)
    }
    return groups
}
