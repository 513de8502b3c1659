package im.barrage

import im.barrage.internal.Endpoints
import im.barrage.internal.Loop
import im.barrage.internal.MAX_PUBLISH_TIMEOUT
import im.barrage.internal.OkHttpTransport
import im.barrage.internal.Rooms
import im.barrage.internal.Transport
import im.barrage.internal.socketUrl
import im.barrage.internal.whenCancelled
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.flow.update
import okhttp3.HttpUrl
import okhttp3.OkHttpClient
import java.io.Closeable
import kotlin.time.Duration
import kotlin.time.Duration.Companion.milliseconds
import kotlin.time.Duration.Companion.seconds

/** The settings of a [BarrageClient]. It needs [endpoints], [discover] or both. */
public class ClientOptions internal constructor() {
    /** URLs of edges, best first, such as `https://chat.example.com`. */
    public var endpoints: List<String> = emptyList()

    /** The URL of a service that lists the nearest edges. */
    public var discover: String? = null

    /**
     * Returns a new token, usually from the app's back end. It is called for each connection and refresh, on a thread that may block.
     * It is retried if it throws anything but [TokenRefusedException]. Without it, or with an empty token, the user is a guest.
     */
    public var token: (suspend () -> String)? = null

    /** The limit for each request, including its retries. */
    public var timeout: Duration = 30.seconds

    /** The users to ignore at the start. See [BarrageClient.ignored]. */
    public var ignored: Set<String> = emptySet()

    /** The app's own client, for its TLS settings, proxy, DNS and interceptors. Its threads and pings are not used. */
    public var httpClient: OkHttpClient? = null
}

/**
 * A connection to Barrage that reconnects and resumes by itself. An app needs one. All its members may be used on any thread.
 *
 * It is a child of its scope: cancelling the scope closes it, and the scope does not complete until it is closed.
 */
public class BarrageClient internal constructor(
    scope: CoroutineScope,
    options: ClientOptions,
    private val loop: Loop,
    transport: Transport,
) :
    Closeable {
    /** Starts to connect. Throws an [IllegalArgumentException] if the options are not valid. */
    public constructor(scope: CoroutineScope, configure: ClientOptions.() -> Unit) : this(scope, ClientOptions().apply(configure))

    private constructor(scope: CoroutineScope, options: ClientOptions) :
        this(scope, options, Loop(), OkHttpTransport(options.httpClient))

    private val ignoredUsers = MutableStateFlow(options.ignored - "")
    private val rooms = Rooms(loop, transport, endpointsOf(options, transport), options.token, timeoutOf(options), ignoredUsers.value)

    /** The state of the connection. */
    public val state: StateFlow<ClientState> = rooms.connection.state.asStateFlow()

    /** The ids of the users whose messages are hidden, except in rooms that this user moderates. The app stores them. */
    public val ignored: StateFlow<Set<String>> = ignoredUsers.asStateFlow()

    /** The edge's current interval between heartbeats, for diagnostics. */
    public val heartbeatInterval: Duration get() = rooms.connection.heartbeat.interval.milliseconds

    private val lifetime: Job

    init {
        loop.post { rooms.connection.restart() }
        lifetime = scope.whenCancelled {
            loop.post { rooms.connection.close(BarrageException(ErrorCode.CLOSED, "the client was closed")) }
        }
    }

    /**
     * Opens a room, and returns at once. The client keeps trying to join it until [scope] is cancelled, or until [Room.leave] or [close].
     *
     * Each screen can have its own [Room]. Those with the same name share one join.
     */
    public fun room(name: String, scope: CoroutineScope? = null, configure: RoomOptions.() -> Unit = {}): Room =
        Room(name, rooms, RoomOptions().apply(configure).checked(), scope, lifetime)

    /** Connects again with a new token. Call it when the user signs in or out. It also starts a client that was refused. */
    public fun reconnect(): Unit = post { rooms.reconnect() }

    /** Reports whether the app is visible. In the background, heartbeats are rarer. */
    public fun setForeground(isForeground: Boolean): Unit = post { rooms.connection.setForeground(isForeground) }

    /**
     * Reports the device's network. [id] tells two networks of one type apart: on Android, pass the `Network`.
     * The client reconnects only if either differs from the last report.
     */
    public fun setNetwork(type: NetworkType, id: Any? = null): Unit = post { rooms.connection.setNetwork(type, id) }

    /** Hides the messages of the user with this id, which is a message's `sender`. That includes those that are shown now. */
    public fun ignore(user: String): Unit = updateIgnored { it + user }

    /** Shows the user's messages again, including those that the lists still have. */
    public fun unignore(user: String): Unit = updateIgnored { it - user }

    /** Replaces [ignored], for example with the list of a user who has signed in. */
    public fun setIgnored(users: Collection<String>): Unit = updateIgnored { users.toSet() }

    /** Disconnects, fails pending requests, and leaves all rooms. This is final. */
    override fun close(): Unit = lifetime.cancel()

    private fun updateIgnored(change: (Set<String>) -> Set<String>) {
        // `"".split(",")` has an empty id, which would match the messages that have no sender.
        ignoredUsers.update { change(it) - "" }
        post { rooms.setIgnored(ignoredUsers.value) }
    }

    private fun post(task: () -> Unit) {
        loop.post { task() }
    }
}

private fun endpointsOf(options: ClientOptions, transport: Transport): Endpoints {
    require(options.endpoints.isNotEmpty() || options.discover != null) { "no server is configured: set endpoints or discover" }

    val urls = options.endpoints.map { url ->
        requireNotNull(socketUrl(url)) { "the endpoint \"$url\" must begin with https://HOST, http://HOST, wss://HOST or ws://HOST" }
    }
    val discovery = options.discover?.let { url ->
        requireNotNull(HttpUrl.parse(url)) { "discover is \"$url\", but must begin with https://HOST or http://HOST" }
    }
    return Endpoints(urls, discovery, transport)
}

private fun timeoutOf(options: ClientOptions): Long {
    val timeout = options.timeout.inWholeMilliseconds
    require(timeout in 1..MAX_PUBLISH_TIMEOUT) { "timeout must be from 1 to $MAX_PUBLISH_TIMEOUT ms, not ${options.timeout}" }
    return timeout
}
