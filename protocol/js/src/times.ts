// The client's timeouts and delays, in milliseconds.

/** The timeout of a call or a publish, unless the application sets one. */
export const defaultTimeout = 30_000;
/** The base timeout for a connection attempt, and what each failure adds to it. */
export const connectTimeout = 5000;
export const connectTimeoutStep = 500;
/** How long the server has to complete the closing handshake, where the runtime can drop a connection. */
export const closeTimeout = 1000;
/** How long discovery and the token function may take. */
export const tokenTimeout = 15_000;
/** How long discovery or a connection attempt runs before the next endpoint is tried in parallel. */
export const attemptDelay = 1500;
/** How long a request for discovery or a probe runs before the next machine is asked in parallel. */
export const nextRequestDelay = 1000;
/** How long the first connection waits for the search for the nearest region. The search itself goes on. */
export const maxProbeWait = 1000;
/** The timeout of one request of that search. */
export const probeTimeout = 10_000;
/** How much shorter a region's round trip must be to be worth a move. */
export const minProbeGain = 10;
/** What DNS and the CPU may add to the first request to a region. */
export const probeSetupTime = 100;
/** How long a reconnect waits for replies on the old connection. An edge that has lost core never sends them. */
export const moveTimeout = 1000;
/** How long the server may stay silent with replies outstanding before it is pinged. */
export const pingAfter = 2000;
/** How long a ping may go unanswered before the connection is closed, unless the edge names a timeout. */
export const defaultPingTimeout = 4000;
/** How long a ping may go unanswered before another edge is tried in parallel. */
export const failoverAfter = 1000;
/** A connection that lasts this long resets the backoff. */
export const stableAfter = 10_000;
/** How long a room stays joined without a handle. Pages often release a handle and take a new one right away. */
export const linger = 500;
/** The shortest time between two token renewals. */
export const minRenewalDelay = 1000;
/** The initial and maximum backoff after a failed token renewal. */
export const minRenewalBackoff = 2500;
export const maxRenewalBackoff = 20_000;
/** How long a client stays in another region before it tries its home region again. */
export const failbackAfter = 300_000;
/** The initial and maximum backoff between connection attempts. */
export const minReconnectBackoff = 100;
export const maxReconnectBackoff = 30_000;
/** The initial and maximum backoff of a client that has a connection, and finds other edges disconnected from core. */
export const minSearchBackoff = 250;
export const maxSearchBackoff = 40_000;
/** The longest delay before a client that was woken tries to connect. */
export const maxWakeDelay = 1000;
/** The initial and maximum backoff after a temporary error, unless the server specifies a delay. */
export const minJoinBackoff = 200;
export const minRetryBackoff = 100;
export const maxRetryBackoff = 1000;
/** The initial and maximum delay before a lost room is joined again. */
export const minRejoinDelay = 1000;
export const maxRejoinDelay = 15_000;
/** The longest delay before the list is checked after a gap. Other clients have the same gap, so the delay is random. */
export const maxRecheckDelay = 2000;
/** The minimum time between updates to `room.messages`. */
export const renderInterval = 50;
/** The longest that `follow` delays a live message. A player that is further behind is treated as playing a recording. */
export const maxLiveDelay = 60_000;
/** The longest that a flying message may wait. After that, it would be about another scene. */
export const maxSceneDelay = 2000;
