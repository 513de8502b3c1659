// Takes a region down on the demo's page, and reads forecasts, heartbeats and the drill's result in the console.
//
//   node console/demo.mjs CONSOLE_URL OPERATOR_TOKEN EU
import assert from "node:assert/strict";
import { step } from "../harness.mjs";
import { button, go, looksRight, MARKUP, open, panel, run, says } from "./kit.mjs";

const [url, token, eu] = process.argv.slice(2);
assert.ok(eu, "usage: node console/demo.mjs CONSOLE_URL OPERATOR_TOKEN EU");

await run(async () => {
  const admin = await open(url, token);
  const chat = await open("about:blank");
  await chat.emulateMedia({ reducedMotion: "reduce" }); // the animation would take a whole CPU
  await chat.goto(`http://${eu}/`);
  const takeDown = async (region) => (await fetch(`http://${eu}/dev/demo/outage?region=${region}`, { method: "POST" })).status;

  await step("every region has a forecast, labelled as a sample", async () => {
    const inHours = (n) => new Date(Date.now() + n * 3_600_000).toISOString().replace(/\.\d+/, "");
    const body = JSON.stringify({ start: inHours(2), end: inHours(3), size: 5000, region: "us" });
    const response = await fetch(`${url}v1/events/final`, {
      method: "PUT",
      headers: { Authorization: `Bearer ${token}`, "Content-Type": "application/json" },
      body,
    });
    assert.ok(response.ok, await response.text());
    await go(admin, "Capacity");
    for (const name of ["eu", "us", "ap"]) {
      const region = admin.getByRole("article", { name });
      await says(region, "sample history");
      await says(region, "Could we lose this region? Yes.");
      await region.locator("path.interval").waitFor();
    }
    await says(panel(admin, "Announced events"), "5,000");
    await looksRight(admin, "capacity");
  });

  await step("one click moves the viewers and the visitor", async () => {
    assert.equal(await takeDown("mars"), 400);
    await button(chat, "hello!").click();
    await button(chat, "Take down eu").click();
    await chat.locator("[data-region=eu].down").waitFor();
    assert.equal(await takeDown("us"), 409);
    await button(chat, "encore!").click();
    await chat.waitForFunction(() => {
      const count = (card) => document.querySelectorAll(`${card} .dots .home-0 i`).length;
      return count("[data-region]:not([data-region=eu])") > count("[data-region=eu]");
    });
    await chat.locator("[data-region]:not([data-region=eu]) .here:visible").waitFor();
    await looksRight(chat, "demo");
  });

  await step("heartbeats are listed", async () => {
    await go(admin, "Heartbeats");
    await says(admin, "Edges learn how long");
    // Edges take minutes to learn an interval.
    const classes = [
      { class: "ws/v4/cellular/AS64500", survives_seconds: 270, outlived: 1400, broken: 12 },
      { class: MARKUP, survives_seconds: 0, outlived: 0, broken: 1 },
    ];
    await admin.route("**/v1/heartbeats?contains=s", (route) => route.fulfill({ json: { classes, total: 2 } }));
    await admin.getByLabel("Filter the networks").fill("s");
    await admin.keyboard.press("Enter");
    await says(admin, "270 s");
    await looksRight(admin, "heartbeats");
  });

  await step("the drill has a verdict and a timeline, and the region fills again", async () => {
    await go(admin, "Drills");
    const drill = admin.getByRole("article", { name: "Drill 1" });
    await says(drill, "The cluster is complete again");
    await says(drill, "; 0 guarantees violated");
    // On a starved machine, the drill may miss its objective. Both pages must then say so.
    await says(chat, (await drill.getAttribute("data-verdict")) === "passed" ? "The drill of eu passed" : "did not pass");
    await chat.locator("[data-region=eu] .dots i").first().waitFor();
    await looksRight(admin, "drills");
  });
});
