// A real `barrage dev` with two regions on free ports, and the ways to reach it without the SDK.
import { execFile, spawn } from "node:child_process";
import { createPrivateKey, sign } from "node:crypto";
import { on, once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { json, text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { Fault, patience, until } from "./wait.mjs";

/** The numbers of the edges. Each has its own region and core node. */
export const edges = [0, 1];

/** Statuses that ask the caller to send the same request again. */
const temporary = [429, 503, 504];
/** The pause before that, in milliseconds, if the answer names none. */
const retryDelay = 100;
/** HTTP connections to each port: half of the edge's `limits.reads`, which leaves space for the pages. */
const maxSockets = 32;

const agent = new Agent({ keepAlive: true, maxSockets, timeout: 10_000 });

function send(url, method, token, body, attempts = 3) {
  return new Promise((resolve, reject) => {
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
    const sent = request(url, { method, headers, agent, signal: AbortSignal.timeout(2 * patience) }, resolve);
    sent.on("error", (error) => {
      // The server closes connections that are idle, or that a stalled client has not used in time.
      if (error.code === "ECONNRESET" && attempts > 1) resolve(send(url, method, token, body, attempts - 1));
      else reject(error);
    });
    sent.end(body && JSON.stringify(body));
  });
}

/** Resolves to the answer's body, or to { refused: CODE }. It repeats a request that is refused temporarily. */
async function call(url, method, token, body, read = json) {
  for (const end = Date.now() + patience; ;) {
    const response = await send(url, method, token, body);
    if (response.statusCode === 200) return read(response);
    const answer = await json(response);
    if (!temporary.includes(response.statusCode) || Date.now() > end) return { ...answer, refused: answer.name ?? answer.code };
    await delay(answer.retry_after_ms ?? retryDelay);
  }
}

async function readExport(response) {
  const lines = (await text(response)).split("\n").filter(Boolean);
  return { messages: lines.map((line) => JSON.parse(line)) };
}

/** Reads Server-Sent Events up to the room's head. Resolves to the event "joined", with the later events as its messages. */
async function readEvents(response) {
  const events = [];
  let position;
  try {
    for await (const line of createInterface({ input: response }).on("error", () => {})) {
      if (line.startsWith("id: ")) position = Number(line.split(".")[1]);
      if (!line.startsWith("data: ")) continue;
      events.push(JSON.parse(line.slice("data: ".length)));
      if (position >= (events[0].head ?? 0)) return { ...events[0], messages: events.slice(1) };
    }
    throw new Fault(`events end before the head: ${JSON.stringify(events)}`);
  } finally {
    response.destroy();
  }
}

/** Opens a connection for one command at a time. Unlike the SDK, it hides nothing that the edge sends. */
async function connect(origin, token) {
  const socket = new WebSocket(`${origin.replace("http", "ws")}/v1/ws`, "barrage.v1.json");
  const signal = AbortSignal.timeout(2 * patience);
  const events = on(socket, "message", { signal });
  const lines = [];
  let id = 0;

  async function next(isWanted) {
    for (;;) {
      while (!lines[0]) lines.push(...(await events.next()).value[0].data.split("\n").filter(Boolean));
      const frame = JSON.parse(lines.shift());
      if (isWanted(frame)) return frame;
    }
  }

  async function command(fields, reply) {
    socket.send(JSON.stringify({ id: ++id, ...fields }));
    const frame = await next((frame) => frame.id === id);
    return frame.error ? { ...frame.error, refused: frame.error.name } : frame[reply];
  }

  /** Joins, reads up to the head, and leaves. Resolves to the reply, with all the messages. */
  async function visit(join) {
    const joined = { messages: [], ...(await command({ join }, "joined")) };
    if (joined.refused) return joined;
    let position = joined.messages.at(-1)?.seq ?? (joined.recovered ? join.since : joined.gap?.last) ?? joined.head;
    while (position < joined.head) {
      const { batch, gap } = await next(({ batch, gap }) => (batch ?? gap)?.room === join.room);
      joined.messages.push(...(batch?.messages ?? []));
      position = gap ? gap.last : batch.messages.at(-1).seq;
    }
    await command({ leave: { room: join.room } }, "left");
    return joined;
  }

  await once(socket, "open", { signal });
  await command({ connect: { token } }, "connected");
  return { command, visit, close: () => events.return().then(() => socket.close()) };
}

/** Starts the server with a word list, given as { action: word }. The server ends with this process. */
export async function startServer(binary, words) {
  const dir = mkdtempSync(`${tmpdir()}/barrage-model-`);
  const regions = ["--regions", "eu,us", "--delay", "0s"];
  const child = spawn(binary, ["dev", ...regions, "--data", dir, "--http", "127.0.0.1:0", "--tcp", "127.0.0.1:0"]);
  process.on("exit", () => {
    child.kill("SIGKILL");
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (more) => (output += more));
  const stop = (why) => {
    console.error(`${binary} dev ${why}\n${output}`);
    process.exit(2);
  };
  child.on("error", (error) => stop(`does not start: ${error.message}. Run make, or set BARRAGE to the program's path.`));
  child.on("exit", (code, signal) => stop(`has ended with ${code ?? signal}`));
  await until(() => !output.includes("Ctrl-C") && `barrage dev does not greet:\n${output}`);

  const [, ...origins] = output.match(/open +(http:\S+)\/ +eu\s+(http:\S+)\//);
  const [, adminOrigin, adminToken] = output.match(/console +(http:\S+)\/#token=(\S+)/);
  const [, core] = output.match(/BARRAGE_CORE_SERVER=(\S+)/);
  const key = createPrivateKey(readFileSync(`${dir}/visitors/token.key`));

  const list = Object.entries(words).map(([action, word]) => `${word}\taction=${action}\n`);
  writeFileSync(`${dir}/words.txt`, `%list 1\n${list.join("")}`);
  await promisify(execFile)(binary, ["filter", "push", `${dir}/words.txt`, "--server", core, "--tls", `${dir}/operator`]);

  const admin = (method, path, body) => call(`${adminOrigin}/v1${path}`, method, adminToken, body);
  const policies = new Map();
  let lastWrite = Promise.resolve();
  let nextWrite;

  async function writePolicies() {
    nextWrite = undefined;
    let answer;
    // The version is outdated if a write that was repeated had succeeded, or if the node that was read is behind.
    await until(async () => {
      const { version } = await admin("GET", "/policies");
      answer = await admin("PUT", "/policies", { version, accept_loss: true, policies: [...policies.values()] });
      return answer.refused === "epoch_changed" && `answer to policy: ${answer.message}`;
    });
    return answer;
  }

  return {
    origins,
    admin,
    api: (edge, token, method, path, body) => call(`${origins[edge]}/v1${path}`, method, token, body),

    /** Reads a room or a moderation feed as a newcomer, over every route of an edge. Resolves to the answers, by route. */
    async readAll(edge, token, room) {
      const get = (path, read) => call(`${origins[edge]}/v1/rooms/${room}/${path}`, "GET", token, undefined, read);
      const { command, visit, close } = await connect(origins[edge], token);
      try {
        return {
          "join with recent": await visit({ room, recent: 200 }),
          "join with since": await visit({ room, since: 0 }),
          history: await command({ history: { room } }, "messages"),
          events: await get("events?recent=200", readEvents),
          messages: await get("messages"),
          ...(!room.startsWith("mod:") && { export: await get("export", readExport), settings: await get("settings") }),
        };
      } finally {
        await close();
      }
    },

    token(claims, seconds) {
      const iat = Math.floor(Date.now() / 1000);
      const parts = [{ alg: "EdDSA" }, { ...claims, iat, exp: iat + seconds }];
      const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
      return `${signed}.${sign(null, Buffer.from(signed), key).toString("base64url")}`;
    },

    /** The admin API replaces all policies at once, so the sequences that are waiting share one write. */
    setPolicy(policy) {
      policies.set(policy.pattern, policy);
      nextWrite ??= lastWrite = lastWrite.then(writePolicies, writePolicies);
      return nextWrite;
    },
    dropPolicy: (pattern) => policies.delete(pattern),
  };
}
