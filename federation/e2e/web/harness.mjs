// What the browser tests share: how Chromium is started, and how steps are reported.
import { chromium } from "playwright-core";

export const launch = (...flags) =>
  chromium.launch({
    executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
    args: [
      "--no-sandbox",
      "--disable-gpu",
      "--no-first-run",
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      ...flags,
    ],
  });

// confine aborts requests to any host but that of url, and adds them to complaints.
export const confine = (context, url, complaints) =>
  context.route(
    (address) => address.host !== new URL(url).host,
    (route) => {
      complaints.push(`the page asked for ${route.request().url()}`);
      return route.abort();
    },
  );

export const passed = [];
export const step = async (name, run) => {
  const begin = Date.now();
  await run();
  passed.push(name);
  console.log(`ok - ${name}, ${Date.now() - begin} ms`);
};
