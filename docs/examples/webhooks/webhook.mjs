// Receives webhooks, verifies their signatures, skips duplicates, and keeps an archive of messages up to date.
// Set WEBHOOK_SECRET: see docs/guide/webhooks.md.

import { appendFileSync } from "node:fs";
import { createServer } from "node:http";
import { Webhook } from "standardwebhooks";

const webhook = new Webhook(process.env.WEBHOOK_SECRET);
const handled = new Set();

// This file stands for your database.
const archive = (line) => appendFileSync(process.env.ARCHIVE ?? "archive.log", `${line}\n`);

function handle(event) {
  const { type, room, seq, user } = event;
  if (type === "message.published" && !event.message?.gone) archive(`store ${room} ${seq}`);
  if (type === "message.retracted") archive(`delete ${room} ${seq}`);
  if (type === "message.purged" && user === "*") archive(`delete ${room} before ${seq}`); // the room was deleted
  if (type === "message.purged" && user !== "*") archive(`delete ${room} of ${user} before ${seq}`);
  if (type === "user.erased") archive(`erase ${user} in ${event.rooms} until ${event.time}`); // * matches any characters
  if (type === "events.lost") archive(`reload ${room ?? "all rooms"}`); // from the server API
  console.log(type, room ?? "");
}

createServer(async (request, response) => {
  let body;
  try {
    const chunks = [];
    for await (const chunk of request) chunks.push(chunk);
    body = webhook.verify(Buffer.concat(chunks), request.headers);
  } catch (error) {
    response.writeHead(400).end(error.message);
    return;
  }
  try {
    for (const event of body.data.events) {
      if (handled.has(event.id)) continue;
      handle(event);
      handled.add(event.id); // only after it has worked
    }
    response.writeHead(204).end();
  } catch (error) {
    console.error("not handled:", error.message);
    response.writeHead(503).end(); // Barrage sends the events again
  }
}).listen(process.env.PORT ?? 9000, "127.0.0.1");
