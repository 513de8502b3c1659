// Does what released_client.go does, with the JavaScript client of a release. The first argument is that client's file.
const [file, url, name, token, ...lines] = process.argv.slice(2);
const sdk = await import(file);
const texts = [];
let wake = () => {};
const receive = (m) => {
  texts.push(m.text);
  wake();
};
const next = async () => {
  if (texts.length === 0) await new Promise((resolve) => (wake = resolve));
  return texts.shift();
};

let room;
if (sdk.createClient) {
  room = sdk.createClient({ endpoints: url, token: () => token }).room(name);
  room.on("message", receive);
} else {
  room = new sdk.Room({ url, room: name, token: async () => token, on: { messages: (list) => list.forEach(receive) } });
}

// The first release gives its errors no code.
const refusals = [
  ["blocked", "breaks the rules"],
  ["held", "waiting for approval"],
];
const seen = [await next()];
for (const text of ["coins", "zounds"]) {
  await room
    .publish(text)
    .catch((error) => seen.push(refusals.find(([, text]) => error.message.includes(text))?.[0] ?? error.message));
}
for (const text of lines) {
  await room.publish(text);
  seen.push(await next());
}
console.log(JSON.stringify(seen));
process.exit(0);
