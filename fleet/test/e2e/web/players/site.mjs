// A video site on another origin than the edge, with the players from npm and the code of docs/guide/recorded-video.md.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import express from "express";
import { blocksOf } from "../../../../../protocol/js/scripts/guide.mjs";

const blocks = blocksOf("../../../docs/guide/recorded-video.md");

export function guideBlock(name) {
  const found = blocks.find((block) => block.name === name);
  assert.ok(found, `docs/guide/recorded-video.md has no block ${name}`);
  return found.code;
}

/** Resolves to a function that adds a page and returns its URL, and one that stops the site. */
export async function startSite() {
  const pages = [];
  const app = express();
  app.use("/node_modules", express.static(fileURLToPath(new URL("../node_modules", import.meta.url))));
  app.get("/favicon.ico", (_, response) => response.status(204).end());
  app.get("/:page", (request, response) => response.send(pages[request.params.page]));
  const server = await new Promise((resolve) => {
    const listening = app.listen(0, "127.0.0.1", () => resolve(listening));
  });
  const origin = `http://127.0.0.1:${server.address().port}`;
  return { add: (html) => `${origin}/${pages.push(html) - 1}`, close: () => server.close() };
}

const layer = "position: absolute; top: 0; width: 800px; height: 450px";

/** A page that defines the names that the guide's samples use, and then runs `code`. */
export const pageOf = ({ edge, room, token, script, ownVideo, code }) => `<!doctype html>
<meta charset="utf-8">
<body style="margin: 0">
${ownVideo ? `<video id="video" src="${edge}/sample.webm" style="${layer}"></video>` : ""}
<div id="container" style="${layer}"></div>
${ownVideo ? `<canvas id="canvas" style="${layer}"></canvas>` : ""}
${(script ?? []).map((file) => `<script src="node_modules/${file}"></script>`).join("")}
<script type="module">
  import * as sdk from "${edge}/sdk/barrage.js";
  const { attachArtPlayer, attachCanvas, attachDanmaku } = sdk;
  const [url, videoUrl, token] = ${JSON.stringify([edge, `${edge}/sample.webm`, token])};
  const track = ${code.includes("(track") ? `sdk.openTrack("${room}", { url, client: sdk.createClient({ endpoints: url, token }) })` : "undefined"};
  ${code.replaceAll("https://chat.example.com", edge).replaceAll("video:42", room)}
  Object.assign(window, { sdk, track, player: typeof player === "undefined" ? undefined : player });
</script>`;
