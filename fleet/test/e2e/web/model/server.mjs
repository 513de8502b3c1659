// A real `barrage dev` on free ports, and the ways in which a back end and an operator reach it.
import { execFile, spawn } from "node:child_process";
import { createPrivateKey, sign } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { tmpdir } from "node:os";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { patience, until } from "./wait.mjs";

/** Statuses that ask the caller to send the same request again. */
const temporary = [429, 503, 504];
/** The pause before that, in milliseconds, if the answer names none. */
const retryDelay = 100;
/** HTTP connections to each port: half of the edge's `limits.reads`, which leaves room for the pages. */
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
async function call(url, method, token, body) {
  for (const end = Date.now() + patience; ; ) {
    const response = await send(url, method, token, body);
    const answer = JSON.parse(await text(response));
    if (response.statusCode === 200) return answer;
    if (!temporary.includes(response.statusCode) || Date.now() > end) return { ...answer, refused: answer.name ?? answer.code };
    await delay(answer.retry_after_ms ?? retryDelay);
  }
}

/** Starts the server with a word list, given as { action: word }. The server ends with this process. */
export async function startServer(binary, words) {
  const dir = mkdtempSync(`${tmpdir()}/barrage-model-`);
  const child = spawn(binary, ["dev", "--data", dir, "--http", "127.0.0.1:0", "--tcp", "127.0.0.1:0"]);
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

  const [, origin] = output.match(/open +(http:\S+)\//);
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
    const { version } = await admin("GET", "/policies");
    return admin("PUT", "/policies", { version, policies: [...policies.values()] });
  }

  return {
    origin,
    admin,
    api: (token, method, path, body) => call(`${origin}/v1${path}`, method, token, body),

    token(claims, seconds) {
      const iat = Math.floor(Date.now() / 1000);
      const parts = [{ alg: "EdDSA" }, { ...claims, iat, exp: iat + seconds }];
      const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
      return `${signed}.${sign(null, Buffer.from(signed), key).toString("base64url")}`;
    },

    /** The admin API replaces all policies at once, so the sequences that wait for their turn share one write. */
    setPolicy(policy) {
      policies.set(policy.pattern, policy);
      nextWrite ??= lastWrite = lastWrite.then(writePolicies, writePolicies);
      return nextWrite;
    },
    dropPolicy: (pattern) => policies.delete(pattern),
  };
}
