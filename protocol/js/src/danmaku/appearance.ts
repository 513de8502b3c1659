// Limits on how much of the video one comment can cover. All renderers share them.
import { defaultSize } from "./comments.js";

/** How much larger than the viewer's font a comment may be. Bilibili's large size, 36, is just below it. */
const maxScale = 1.45;

/** The factor by which a comment's font differs from the viewer's. */
export const scaleOf = (size = defaultSize) => Math.min(maxScale, size / defaultSize);

export const oneLine = (text: string) => text.replace(/[\n\v\f\r\u0085\u2028\u2029]+/g, " ");
