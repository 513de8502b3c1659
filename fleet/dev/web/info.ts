// What the dev server says about itself. The page waits for it, because it names the room to open.
import { request } from "./visitor.js";

interface Info {
  region?: string;
  regions?: { name: string; url: string }[];
  demo?: boolean;
  /** In the demo: the rooms with the sample chat and the sample comments. */
  room?: string;
  video?: string;
}

export const info: Info = await request("/dev/info")
  .then((response) => response.json())
  .catch(() => ({})); // the page works without it
