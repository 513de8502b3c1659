// Calls the server API of several machines. API has their addresses, separated by commas: see docs/guide/server-api.md.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const machines = process.env.API.split(",");
const maxAttempts = 4 * machines.length;
let next = 0;

// Every call goes to the next machine, so all of them know this back end's address before it needs them.
async function call(method, path, body) {
  const first = next++;
  for (let attempt = 1; ; attempt++) {
    const { status, answer, retryAfter } = await send(machines[(first + attempt) % machines.length], method, path, body);
    if (status === 200) return answer;

    const temporary = status === 0 || status === 429 || status >= 500;
    if (!temporary || attempt === maxAttempts) throw new Error(`${method} ${path}: ${status} ${answer.message}`);
    if (status === 429 || attempt % machines.length === 0) await sleep(1000 * (retryAfter || 1));
  }
}

// Status 0 means that no answer came from Barrage. The call may have been carried out all the same.
async function send(machine, method, path, body) {
  try {
    const response = await fetch(machine + path, {
      method,
      headers: { Authorization: `Bearer ${process.env.TOKEN}` },
      body: body && JSON.stringify(body),
      signal: AbortSignal.timeout(30_000),
    });
    return { status: response.status, answer: await response.json(), retryAfter: Number(response.headers.get("Retry-After")) };
  } catch (error) {
    return { status: 0, answer: error };
  }
}

// All attempts have the same key, so the message is stored once.
for (const text of ["Three", "Two", "One"]) {
  const { seq } = await call("POST", "/rooms/live:42/messages", { text, key: randomUUID() });
  console.log(seq, text);
}
