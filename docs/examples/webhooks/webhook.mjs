// Receives webhooks, verifies their signatures and skips duplicates. Set WEBHOOK_SECRET: see docs/guide/webhooks.md.

import { createServer } from "node:http";
import { Webhook } from "standardwebhooks";

const webhook = new Webhook(process.env.WEBHOOK_SECRET);
const handled = new Set();

createServer(async (request, response) => {
  const chunks = [];
  for await (const chunk of request) chunks.push(chunk);
  let body;
  try {
    body = webhook.verify(Buffer.concat(chunks), request.headers);
  } catch (error) {
    response.writeHead(400).end(error.message);
    return;
  }
  for (const event of body.data.events) {
    if (handled.has(event.id)) continue;
    handled.add(event.id);
    console.log(event.type, event.room ?? "");
  }
  response.writeHead(204).end();
}).listen(process.env.PORT ?? 9000, "127.0.0.1");
