// A moderation hook that blocks one phrase. Set CHECK_SECRET: see docs/guide/filter.md.

import { createServer } from "node:http";
import { Webhook } from "standardwebhooks";

const webhook = new Webhook(process.env.CHECK_SECRET);
createServer(async (request, response) => {
  const chunks = [];
  for await (const chunk of request) chunks.push(chunk);
  try {
    const message = webhook.verify(Buffer.concat(chunks), request.headers);
    const verdict = /free coins/i.test(message.text) ? "block" : "pass";
    response.setHeader("Content-Type", "application/json").end(JSON.stringify({ verdict }));
  } catch (error) {
    response.writeHead(401).end(error.message);
  }
}).listen(process.env.PORT ?? 9100, "127.0.0.1");
