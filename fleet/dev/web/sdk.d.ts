// The parts of /sdk/barrage.js that the page uses.
export * from "../../../protocol/js/src/danmaku.js";
export * from "../../../protocol/js/src/index.js";
export * from "../../../protocol/js/src/reactions.js";
