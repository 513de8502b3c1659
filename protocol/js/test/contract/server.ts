// Serves the SDK's test server over WebSocket for the scripts in fleet/test/contract. Prints its URL, and runs until stdin ends.
import type { AddressInfo } from "node:net";
import process from "node:process";
import { WebSocketServer } from "ws";
import { createServer, type Role } from "../../src/testing.js";

/** A frame that is handled here. It does what a room's policy does on a real server. */
interface Setup {
  room: string;
  roles?: Record<string, Role>;
  policy?: { retractOwn: boolean; reservedKinds: string[] };
  trim?: number;
}

const server = createServer({
  verify: (token) => JSON.parse(token),
  filter: (text) => (text.includes("https://") ? "hold" : undefined),
});

function setUp({ room: name, roles = {}, policy, trim }: Setup): void {
  const room = server.room(name);
  for (const [user, role] of Object.entries(roles)) room.role(user, role);
  if (policy) room.policy(policy);
  if (trim) room.trim(trim);
}

const listener = new WebSocketServer({ host: "127.0.0.1", port: 0 });
listener.on("listening", () => console.log(`ws://127.0.0.1:${(listener.address() as AddressInfo).port}/v1/ws`));
listener.on("connection", (client) => {
  const socket = new server.WebSocket("ws://test/v1/ws", client.protocol);
  socket.onmessage = ({ data }) => client.send(data);
  socket.onclose = () => client.close();
  client.on("close", () => socket.close());
  client.on("message", (data) => {
    const { id, setup } = JSON.parse(data.toString());
    if (!setup) return socket.send(data.toString());
    setUp(setup);
    client.send(JSON.stringify({ id, done: {} }));
  });
});
process.stdin.on("end", () => process.exit()).resume();
