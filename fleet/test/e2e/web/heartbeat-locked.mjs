// A phone is locked three times. The system closes its socket at once, and tells the SDK when the phone wakes up.
//
//   node heartbeat-locked.mjs BUNDLE TOKEN EDGE
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import WebSocket from "ws";

const [bundle, token, edge] = process.argv.slice(2);
const { createClient } = await import(`data:text/javascript,${encodeURIComponent(await readFile(bundle, "utf8"))}`);
const phone = new EventEmitter();
let unlocked = Promise.resolve();
let reports = 0;

class Socket extends WebSocket {
  send(data) {
    if (data.includes('"how":"closed"')) reports++;
    super.send(data);
  }

  emit(event, ...args) {
    if (event === "close") {
      unlocked.then(() => super.emit(event, ...args));
      return true;
    }
    const connected = event === "message" && JSON.parse(`${args[0]}`.split("\n")[0]).connected;
    if (connected) phone.emit("connected", this, connected.heartbeat);
    return super.emit(event, ...args);
  }
}

const client = createClient({ endpoints: `ws://${edge}/v1/ws`, token, WebSocket: Socket });
client.background(true);
client.room("lobby");
let [socket, policy] = await once(phone, "connected");
for (const locked of [3500, 2800, 2200]) {
  await sleep(100);
  unlocked = sleep(locked);
  socket.terminate();
  [socket, policy] = await once(phone, "connected");
}
assert.ok(reports > 0, "the SDK has reported no cut");
assert.ok(!policy.memory.dead_ms, `the edge has learnt a limit: ${JSON.stringify(policy)}`);
console.log("1 passed, 0 failed");
process.exit(0);
