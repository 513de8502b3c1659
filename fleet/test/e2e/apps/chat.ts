// The conversation that every runtime must be able to have with a real edge.
import { type ClientOptions, createClient } from "@barrage-im/client";

function expect(what: string, got: unknown, want: unknown): void {
  const [a, b] = [JSON.stringify(got), JSON.stringify(want)];
  if (a !== b) throw new Error(`${what}: got ${a}, want ${b}`);
}

export async function chat(name: string, options: ClientOptions): Promise<void> {
  const client = createClient({ ...options, token: async () => "anonymous:Ada", storage: false });
  let connections = 0;
  client.on("state", ({ phase }) => phase === "online" && connections++);
  const room = client.room(name);
  const texts = ["你好 😀", "in the background", "on cellular"];
  const received: string[] = [];
  const allReceived = new Promise((resolve) => room.on("message", (m) => received.push(m.text) === texts.length && resolve(m)));

  await room.publish({ text: texts[0], kind: "bytes", data: new Uint8Array([0, 127, 255]) });
  client.background(true);
  await room.publish(texts[1]);
  client.background(false);
  const inFlight = room.publish(texts[2]);
  client.networkChanged();
  await inFlight;
  await allReceived;
  expect("received", received, texts);
  expect("connections", connections, 2);

  const { messages } = await room.history();
  expect("stored", messages.length, texts.length);
  expect("bytes", Array.from(messages[0].data ?? []), [0, 127, 255]);
  const streamed = [];
  for await (const { message } of room.stream({ since: messages[0] })) if (streamed.push(message?.text) === 2) break;
  expect("streamed", streamed, texts.slice(1));
  expect("error", await room.publish("x".repeat(100_000)).catch((error) => error.code), "too_large");
  client.close();
}
