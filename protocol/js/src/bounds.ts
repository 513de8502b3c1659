// The client's own size limits.

/** Maximum number of pending publishes. */
export const maxPending = 4096;
/** Maximum number of known endpoints; more than federation returns at once. */
export const maxRoutes = 32;
/** Scrolling back stops when a list has this many entries. */
export const maxEntries = 5000;
/** After scrolling back, a list shrinks to its normal size once this many new messages have arrived. */
export const maxNewer = 1000;
/** Maximum number of concurrent connection attempts, so that clients do not multiply the load on slow edges. */
export const maxAttempts = 3;
