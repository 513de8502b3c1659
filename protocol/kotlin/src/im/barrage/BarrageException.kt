package im.barrage

import im.barrage.internal.Json
import kotlin.time.Duration
import kotlin.time.Duration.Companion.milliseconds

private val TEMPORARY = with(ErrorCode) { setOf(UNREACHABLE, TOKEN_FAILED, TIMEOUT, PUBLISH_TIMEOUT, OVERLOADED, BAD_FRAME) }

/** A failure of a request or a connection. Its [message] is for developers: tell users by [code]. */
public open class BarrageException internal constructor(
    public val code: ErrorCode,
    override val message: String,
    cause: Throwable? = null,
    /** The server's number for [code], or 0 if the error arose in the client. */
    public val status: Int = 0,
    /** How long the server has asked the client to wait. */
    public val retryAfter: Duration? = null,
    /** The mute or ban that caused the error. */
    public val sanction: Sanction? = null,
    /** With [ErrorCode.KEY_CONFLICT], the message that has the key. */
    public val seq: Long = 0,
    internal val isOtherUser: Boolean = false,
) : Exception(message, cause) {
    /** Whether the same request may succeed later. */
    public val isTemporary: Boolean get() = status in 200..299 || status in 4000..4299 || code in TEMPORARY

    override fun toString(): String = "${javaClass.name}: $code: $message"

    internal companion object {
        /** Reads an `error` or a `close` frame. */
        fun of(json: Json) = BarrageException(
            ErrorCode(json.string("name")),
            json.string("message"),
            status = json.int("code"),
            retryAfter = if ("retry_after_ms" in json) json.long("retry_after_ms").milliseconds else null,
            sanction = json.child("sanction")?.let(::Sanction),
            seq = json.long("seq"),
            isOtherUser = json.flag("other_user"),
        )
    }
}

/** Throw this from the token provider when there is no token, as after signing out. The client stops until [BarrageClient.reconnect]. */
public class TokenRefusedException(message: String = "the app has no token") : BarrageException(ErrorCode.UNAUTHENTICATED, message)

/** A failure of a publish. [key] is the message's idempotency key. */
public class PublishException internal constructor(error: BarrageException, public val key: String, public val outcome: PublishOutcome) :
    BarrageException(error.code, error.message, error.cause, error.status, error.retryAfter, error.sanction, error.seq)
