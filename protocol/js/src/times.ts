// The client's timeouts and delays, in milliseconds.

/** The base timeout for a connection attempt. */
export const connectTimeout = 5000;
/** How long a connection attempt runs before the next endpoint is tried in parallel. */
export const attemptDelay = 1500;
/** How long a handover waits for replies on the old connection. An edge that has lost core never sends them. */
export const handoverTimeout = 1000;
/** How long the server may stay silent with replies outstanding before it is pinged. */
export const pingAfter = 2000;
/** How long a ping may go unanswered before another edge is tried in parallel. */
export const failoverAfter = 1000;
/** A connection that lasts this long resets the backoff. */
export const stableAfter = 10_000;
/** How long a room stays joined without a handle. Pages often release a handle and take a new one right away. */
export const linger = 500;
/** The initial and maximum backoff after a failed token renewal. */
export const minRenewalBackoff = 2500;
export const maxRenewalBackoff = 20_000;
/** How long a client stays in another region before it tries its home region again. */
export const failbackAfter = 300_000;
/** The maximum backoff between connection attempts. */
export const maxReconnectBackoff = 30_000;
/** The initial and maximum backoff after a rejected join or publish, unless the server specifies a delay. */
export const minJoinBackoff = 200;
export const minPublishBackoff = 100;
export const maxRetryBackoff = 1000;
/** The minimum time between updates to `room.messages`. */
export const renderInterval = 50;
/** The longest that `follow` delays a live message. A player that is further behind is treated as playing a recording. */
export const maxLiveDelay = 60_000;
