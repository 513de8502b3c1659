// Uses both HTTP APIs through clients whose types are generated from the served OpenAPI documents. The compiler checks the calls
// and the types below; running it checks the answers.
import createClient from "openapi-fetch";
import type * as admin from "./admin.js";
import type * as server from "./server.js";

function expect(what: string, got: unknown, want: unknown) {
  if (JSON.stringify(got) !== JSON.stringify(want))
    throw new Error(`${what}: got ${JSON.stringify(got)}, want ${JSON.stringify(want)}`);
}

const bearer = (token: string) => ({ Authorization: `Bearer ${token}` });

export async function callServerAPI(baseUrl: string, token: string) {
  const api = createClient<server.paths>({ baseUrl, headers: bearer(token) });
  const params = { path: { room: "shop" } };
  const body = { text: "Sold out!", key: "order-1", as: "bob", sent_ms: Date.now() };

  const first = await api.POST("/v1/rooms/{room}/messages", { params, body });
  // @ts-expect-error A success may be a held message, which has no time.
  void first.data?.time_ms;
  if (!first.data || "name" in first.data) throw new Error(`not stored: ${JSON.stringify(first)}`);
  const seq: number = first.data.seq;
  expect("a time needs more than 32 bits", first.data.time_ms > 2 ** 40, true);

  const muted = await api.POST("/v1/rooms/{room}/moderation", {
    params,
    body: { action: "mute", user: "bob", duration_ms: 600_000, reason: "spam" },
  });
  const refused = await api.POST("/v1/rooms/{room}/messages", { params, body: { text: "again", as: "bob" } });
  const { name, sanction } = refused.error ?? {};
  expect("a refusal", [name, sanction?.reason, sanction?.until_ms], ["muted", "spam", muted.data?.until_ms]);
  // @ts-expect-error No error has this name.
  expect("an unknown name", name === "silenced", false);

  // @ts-expect-error There is no such action.
  const unknown = await api.POST("/v1/rooms/{room}/moderation", { params, body: { action: "kick", user: "bob" } });
  expect("an unknown action", unknown.error?.name, "bad_argument");

  const batch = await api.POST("/v1/messages", { body: { messages: [{ rooms: ["shop", "no room"], text: "Back at 8" }] } });
  expect(
    "a batch",
    batch.data?.results.map((r) => r.seq ?? r.error?.name),
    [seq + 1, "bad_room"],
  );
  const history = await api.GET("/v1/rooms/{room}/messages", { params: { ...params, query: { from: seq, limit: 1 } } });
  expect("history", [history.data?.messages[0]?.text, history.data?.more], ["Sold out!", true]);
  const byURL = await api.GET("/v1/rooms", { params: { query: { name: ["shop", "unused"] } } });
  const byBody = await api.POST("/v1/rooms/query", { body: { names: ["shop", "unused"] } });
  expect(
    "rooms",
    byURL.data?.rooms.map((r) => r.error ?? r.head),
    [seq + 1, "not_found"],
  );
  expect("rooms by POST", byBody.data, byURL.data);
}

/** received resolves to the first body that the receiver at url gets. */
export async function callAdminAPI(
  baseUrl: string,
  token: string,
  url: string,
  received: Promise<admin.components["schemas"]["Payload"]>,
) {
  const api = createClient<admin.paths>({ baseUrl, headers: bearer(token) });
  const missing = await api.GET("/v1/regions/{region}", { params: { path: { region: "mars" } } });
  expect("an unknown region", [missing.response.status, missing.error?.name], [404, "not_found"]);

  const params = { path: { webhook: "shop" } };
  const added = await api.PUT("/v1/webhooks/{webhook}", { params, body: { url, events: ["message.retracted"] } });
  expect("a new webhook", added.error, undefined);
  // A replay is answered when all shards have the webhook.
  while ((await api.POST("/v1/webhooks/{webhook}/replay", { params, body: { last_ms: 1 } })).response.status === 503);
  await api.POST("/v1/rooms/{room}/moderation", { params: { path: { room: "shop" } }, body: { action: "retract", seq: 1 } });
  const [event] = (await received).data.events;
  expect("an event", [event?.type === "message.retracted", event?.room], [true, "shop"]);
}
