// How much of the main thread a busy room takes: a page in Chromium shows the last 200 of 500 messages a second.
//
//   node busy.mjs [seconds]
//
// It fails if the page draws too often, or draws lines twice. CPU time and the lag depend on the machine and on what else
// runs there, so they are only printed.
//
// The server is the fake one, in this process: the page has nothing but the client and what draws the list. CHROMIUM names the
// browser. Prints TaskDuration of Performance.getMetrics, in milliseconds for each second; the last line is "N passed, N failed".
import { once } from "node:events";
import { createServer as createPages } from "node:http";
import { createServer } from "@barrage-im/client/testing";
import { WebSocketServer } from "ws";
import { launch } from "../../../../fleet/test/e2e/web/harness.mjs";
import { bundle } from "../../scripts/bundle.mjs";

const seconds = Number(process.argv[2] ?? 10);
const rate = 500;
const mostDraws = 20; // a second

const pages = {
  // Without a framework: a line is made once, and goes when it is no longer in the list.
  plain: `
    import { createClient } from "./index.js";
    const list = document.body.appendChild(document.createElement("ul"));
    const shown = new Map();
    const room = createClient({ endpoints: "/", token: "ada" }).room("live");
    room.on("messages", (messages) => {
      const now = new Set(messages);
      for (const [m, li] of shown) if (!now.has(m)) li.remove(), shown.delete(m);
      for (const m of messages) {
        if (shown.has(m)) continue;
        const li = document.createElement("li");
        li.textContent = m.name + ": " + m.text;
        shown.set(m, list.appendChild(li));
      }
    });`,
  react: `
    import { createElement as h, memo } from "react";
    import { createRoot } from "react-dom/client";
    import { createClient } from "./index.js";
    import { useRoom } from "./react.js";
    const client = createClient({ endpoints: "/", token: "ada" });
    const Line = memo(({ m }) => h("li", null, m.name, ": ", m.text));
    const Chat = () => h("ul", null, useRoom(client, "live").messages.map((m) => h(Line, { key: m.id, m })));
    createRoot(document.body.appendChild(document.createElement("main"))).render(h(Chat));`,
};

// countDraws runs in the page. It counts the changes of the list, and the lines that are added more than once.
function countDraws() {
  const count = { draws: 0, twice: 0 };
  const seen = new Set();
  new MutationObserver((changes) => {
    count.draws++;
    for (const { textContent } of changes.flatMap((change) => [...change.addedNodes])) {
      if (seen.has(textContent)) count.twice++;
      seen.add(textContent);
    }
  }).observe(document.querySelector("ul"), { childList: true });
  return count;
}

const server = createServer();
const http = createPages(async ({ url }, answer) => {
  const code = pages[url.slice(1)];
  if (!code) return answer.writeHead(404).end();
  const script = await bundle(code, { define: { "process.env.NODE_ENV": '"production"' } });
  answer.setHeader("Content-Type", "text/html");
  answer.end(`<!doctype html><meta charset=utf-8><style>ul{height:600px;overflow:auto}</style>
    <body><script type=module>${script.replaceAll("</script", "<\\/script")}</script>`);
});
new WebSocketServer({ server: http, handleProtocols: ([first]) => first }).on("connection", (outside) => {
  const inside = new server.WebSocket("ws://test/v1/ws", "barrage.v1.json");
  const early = [];
  outside.on("message", (data) => (inside.readyState === 1 ? inside.send(`${data}`) : early.push(`${data}`)));
  outside.on("close", () => inside.close());
  inside.onopen = () => early.forEach((text) => inside.send(text));
  inside.onmessage = ({ data }) => outside.send(data);
  inside.onclose = ({ code, reason }) => outside.close(code, reason);
});
http.listen(0, "127.0.0.1");
await once(http, "listening");

const room = server.room("live");
const began = Date.now();
let said = 0;
const talk = setInterval(() => {
  for (const due = ((Date.now() - began) * rate) / 1000; said < due; said++) {
    room.publish(`message ${said}, as long as people write them in a chat`, `user-${said % 300}`);
  }
}, 25);

const browser = await launch();
let failed = 0;
try {
  for (const name of Object.keys(pages)) {
    const page = await browser.newPage();
    page.on("pageerror", (error) => console.error(error));
    await page.goto(`http://127.0.0.1:${http.address().port}/${name}`);
    await page.waitForFunction(() => document.querySelectorAll("li").length === 200);
    const devtools = await page.context().newCDPSession(page);
    await devtools.send("Performance.enable", { timeDomain: "threadTicks" }); // not the time that others had the processor
    const read = async () => {
      const { metrics } = await devtools.send("Performance.getMetrics");
      const get = (key) => metrics.find((m) => m.name === key).value * 1000;
      return { tasks: get("TaskDuration"), script: get("ScriptDuration"), layout: get("LayoutDuration"), at: performance.now() };
    };
    const first = await read();
    const drawn = await page.evaluateHandle(countDraws);
    await page.waitForTimeout(seconds * 1000);
    const { draws, twice } = await drawn.jsonValue();
    const last = await read();
    const drawRate = Math.floor((draws * 1000) / (last.at - first.at));
    const a = (key) => Math.round(((last[key] - first[key]) * 1000) / (last.at - first.at));
    const newest = await page.evaluate(() => document.querySelector("li:last-child").textContent);
    const behind = said - Number(/message (\d+)/.exec(newest)[1]);
    const ok = draws > 0 && drawRate <= mostDraws && twice === 0;
    if (!ok) failed++;
    console.log(
      `${ok ? "ok" : "not ok"} - ${name}: ${a("tasks")} ms a second, of it script ${a("script")}, layout ${a("layout")}; ${behind} messages behind;`,
      `${drawRate} draws a second, ${twice} lines drawn twice`,
    );
    await page.close();
  }
} finally {
  clearInterval(talk);
  await browser.close();
  http.closeAllConnections();
  http.close();
}
console.log(`${Object.keys(pages).length - failed} passed, ${failed} failed`);
process.exit(failed ? 1 : 0);
