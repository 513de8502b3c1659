// Code generated from protocol/limits.go; DO NOT EDIT.
/** bytes of a WebSocket message from a client, all its frames together */
export const maxClientFrame = 65_536;
/** bytes of text and data */
export const maxMessage = 32_768;
/** bytes */
export const maxToken = 16_384;
/** bytes */
export const maxRoomName = 128;
/** characters */
export const maxKey = 64;
/** characters */
export const maxKind = 32;
/** messages of a page */
export const maxHistory = 1_000;
/** messages that a join may ask for */
export const maxRecent = 200;
/** members of a page */
export const maxMembers = 1_000;
/** rooms of a connection */
export const maxRooms = 256;
/** unanswered publishes of a connection */
export const maxOutstanding = 1_024;
/** bytes */
export const maxReason = 256;
/** reactions of one command */
export const maxReactionCount = 20;
/** milliseconds from the start of a video */
export const maxPosition = 172_800_000;
/** comments of a segment */
export const maxSegment = 10_000;
/** milliseconds for which a key is remembered */
export const keyWindow = 120_000;
/** milliseconds */
export const maxPublishTimeout = 60_000;
/** milliseconds */
export const maxSanction = 315_360_000_000;
/** milliseconds */
export const maxSlowMode = 86_400_000;
