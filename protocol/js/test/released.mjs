// The lists of docs/released that need JavaScript. `npm run released` writes them for a new release.
import { offeredByChat } from "./released-chat.mjs";
import { offeredByPackage } from "./released-package.mjs";

const listFile = (name) => new URL(`../../../docs/released/${name}`, import.meta.url);

export const npmList = { file: listFile("npm.txt"), offered: offeredByPackage };
export const chatList = { file: listFile("chat.txt"), offered: offeredByChat };
