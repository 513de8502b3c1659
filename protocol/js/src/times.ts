// The client's patience, in milliseconds.

/** How long a new connection may take. */
export const patience = 5000;
/** How long an attempt to connect runs alone before the next endpoint is tried too. */
export const headStart = 1500;
/** How long a move waits for the old connection's answers. An edge that has lost core sends none. */
export const lastAnswers = 1000;
/** How long a server that owes an answer may say nothing before it is asked whether it is there. */
export const askAfter = 2000;
/** How long it may take to say so until another edge is tried beside it. */
export const besideAfter = 1000;
/** A connection that held for so long ends the back-off. */
export const stable = 10_000;
/** How long a room is kept without a handle: pages drop one and take it again. */
export const linger = 500;
/** The first pause before a failed renewal of the token is tried again, and the longest one. */
export const firstRenewalPause = 2500;
export const longestRenewalPause = 20_000;
/** How long a client stays in another region before it tries its own again. */
export const awayFromHome = 300_000;
/** The longest pause between two attempts to connect. */
export const longest = 30_000;
/** The first pause before a refused join or publish is sent again, if the server names none, and the longest one. */
export const firstJoinPause = 200;
export const firstPublishPause = 100;
export const longestRetryPause = 1000;
/** Between two changes of `room.messages`. */
export const pause = 50;
/** How long `follow` holds a live message at most. Whoever is further behind watches a recording. */
export const longestHold = 60_000;
