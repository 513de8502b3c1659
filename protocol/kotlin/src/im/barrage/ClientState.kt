package im.barrage

/** The state of a client's connection. Later versions may add states, so a `when` needs an `else`. */
public abstract class ClientState internal constructor() {
    /** The client has no connection, and keeps trying. [error] is why the last connection or attempt failed. */
    public class Connecting internal constructor(public val error: BarrageException?) : ClientState() {
        override fun toString(): String = "Connecting(${error?.message.orEmpty()})"
    }

    /** The client is connected to an edge, as the user with the id [user]. */
    public class Connected internal constructor(
        public val endpoint: String,
        public val region: String,
        public val edge: String,
        public val user: String,
    ) : ClientState() {
        override fun toString(): String = "Connected($user, $endpoint, $region)"
    }

    /** The client has stopped. Unless the code of [error] is [ErrorCode.CLOSED], [BarrageClient.reconnect] starts it again. */
    public class Closed internal constructor(public val error: BarrageException) : ClientState() {
        override fun toString(): String = "Closed(${error.code}: ${error.message})"
    }
}
