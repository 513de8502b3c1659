// A receiver of webhooks in Express, which prints each event as a line of JSON. /default has the default body limit of
// 100 KB. /large takes any body, so that only the limit of a proxy in front of it counts.

import express from "express";

function receive(request, response) {
  if (request.get("authorization") !== process.env.AUTHORIZATION) return response.sendStatus(401);
  for (const event of request.body.data.events) console.log(JSON.stringify({ webhook: request.params.webhook, ...event }));
  response.sendStatus(204);
}

express()
  .post("/default/:webhook", express.json(), receive)
  .post("/large/:webhook", express.json({ limit: "10mb" }), receive)
  .use((error, _request, response, _next) => response.sendStatus(error.status ?? 500))
  .listen(process.env.PORT, "127.0.0.1");
