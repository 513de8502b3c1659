// Chats between two visitors of the page in docs/guide/production.md.
import assert from "node:assert/strict";
import { chatLine, launch, say, step } from "./harness.mjs";

// The exception covers only the site's key. Barrage's certificate needs a trusted root.
const browser = await launch("--no-proxy-server", `--ignore-certificate-errors-spki-list=${process.env.SITE_KEY}`);

async function visit() {
  const page = await browser.newPage();
  page.on("console", (message: { text(): string }) => console.log(message.text()));
  page.on("pageerror", console.log);
  const [sdk] = await Promise.all([page.waitForResponse("**/sdk/barrage.js"), page.goto(process.env.SITE)]);
  assert.match((await sdk.securityDetails()).issuer, /^Pebble/);
  return page;
}

try {
  const [sender, reader] = await Promise.all([visit(), visit()]);
  await step("a message reaches another visitor", async () => {
    await say(sender, "hello over TLS");
    await chatLine(reader, "hello over TLS").filter({ hasText: "Ann" }).waitFor();
  });
} finally {
  await browser.close();
}
