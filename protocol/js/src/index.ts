// Live rooms: every message is delivered once and in order, or reported as a gap.
export { createClient } from "./client.js";
export { BarrageError, TokenRefused } from "./errors.js";
export type * from "./types.js";
