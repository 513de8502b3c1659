// How much a client keeps.

/** Publishes that may wait for their outcome. */
export const maxPending = 4096;
/** Endpoints: more than a federation names at once. */
export const maxRoutes = 32;
/** Scrolling back goes on until a list has so many entries. */
export const maxEntries = 5000;
/** So many new messages may come after scrolling back before a list has its normal size again. */
export const maxNewer = 1000;
/** Attempts to connect at a time, so that clients do not multiply the load of slow edges. */
export const maxAttempts = 3;
