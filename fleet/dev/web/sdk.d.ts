// The parts of /sdk/barrage.js that the page uses, and the types of /sdk/chat.js.
export type * from "../../../protocol/js/src/chat/element.js";
export * from "../../../protocol/js/src/danmaku.js";
export * from "../../../protocol/js/src/index.js";
