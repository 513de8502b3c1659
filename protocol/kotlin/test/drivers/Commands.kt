package im.barrage.test

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.channels.ReceiveChannel
import kotlinx.coroutines.launch

/** Returns the JSON objects on the standard input. */
fun CoroutineScope.commands(): ReceiveChannel<Line> {
    val lines = Channel<Line>()
    launch(Dispatchers.IO) {
        for (line in generateSequence(::readlnOrNull)) lines.send(parseLine(line))
        lines.close()
    }
    return lines
}
