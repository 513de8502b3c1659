// Publishes, reads and moderates through the server API. Set API and TOKEN: see docs/guide/server-api.md.

async function call(method, path, body) {
  const response = await fetch(process.env.API + path, {
    method,
    headers: { Authorization: `Bearer ${process.env.TOKEN}` },
    body: body && JSON.stringify(body),
  });
  const answer = await response.json();
  // A batch has status 200 even if some of its messages were refused.
  const error = response.status === 200 ? answer.results?.find((r) => r.error)?.error : answer;
  if (error) throw new Error(`${error.name}: ${error.message}; ${error.hint}`);
  return answer;
}

await call("POST", "/rooms/live:42/messages", { text: "Sold out!", key: "order-1042" });
await call("POST", "/messages", { messages: [{ rooms: ["live:42", "live:43"], text: "Back at 8", key: "break-7" }] });
const { messages } = await call("GET", "/rooms/live:42/messages?reverse=true&limit=10");
const { total } = await call("GET", "/rooms/live:42/members");
await call("POST", "/rooms/live:42/moderation", { action: "mute", user: "bob", duration_ms: 600_000, keep_longer: true });
console.log(
  total,
  messages.filter((m) => !m.gone && !m.retracts).map((m) => m.text),
);
