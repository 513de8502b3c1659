// Drives a real browser over WebTransport, written from docs/reference/protocol.md alone:
// two people meet in a room, and what one says the other gets.
//
//   node webtransport.mjs http://127.0.0.1:8080/ https://127.0.0.1:8443/v1/wt FINGERPRINT
//
// FINGERPRINT is the SHA-256 of the server's certificate, in hexadecimal.
import assert from "node:assert/strict";
import { launch, passed, step } from "./harness.mjs";

const [page, url, fingerprint] = process.argv.slice(2);
assert.match(fingerprint ?? "", /^[0-9a-f]{64}$/, "usage: node webtransport.mjs PAGE URL FINGERPRINT");

const browser = await launch();

// client is what runs in the page: as much of protobuf as is needed here.
const client = () => {
  const utf8 = new TextEncoder();
  const varint = (n) => {
    const b = [];
    for (; n > 127; n = Math.floor(n / 128)) b.push((n % 128) | 128);
    return [...b, n];
  };
  const text = (field, s) => {
    const b = utf8.encode(s);
    return [...varint(field * 8 + 2), ...varint(b.length), ...b];
  };
  const number = (field, n) => [...varint(field * 8), ...varint(n)];
  const inner = (field, b) => [...varint(field * 8 + 2), ...varint(b.length), ...b];
  // fields reads a message: field number → the last value, bytes or a number.
  const fields = (b) => {
    const found = {};
    const next = () => {
      let n = 0;
      for (let shift = 1; ; shift *= 128) {
        const c = b[at++];
        n += (c % 128) * shift;
        if (c < 128) return n;
      }
    };
    let at = 0;
    while (at < b.length) {
      const tag = next();
      if (tag % 8 === 0) found[tag >> 3] = next();
      else if (tag % 8 === 2) {
        const size = next();
        found[tag >> 3] = b.subarray(at, (at += size));
      } else if (tag % 8 === 1) at += 8;
      else if (tag % 8 === 5) at += 4;
      else throw new Error(`wire type ${tag % 8}`);
    }
    return found;
  };
  const string = (b) => new TextDecoder().decode(b);

  class Client {
    async open(address, hash) {
      this.transport = new WebTransport(address, {
        serverCertificateHashes: [{ algorithm: "sha-256", value: new Uint8Array(hash.match(/../g).map((h) => parseInt(h, 16))) }],
      });
      await this.transport.ready;
      this.out = (await this.transport.createUnidirectionalStream()).getWriter();
      this.frames = [];
      this.waiting = [];
      this.reading = this.read();
    }

    async read() {
      const { value: stream } = await this.transport.incomingUnidirectionalStreams.getReader().read();
      const reader = stream.getReader();
      let rest = new Uint8Array();
      for (;;) {
        const { value, done } = await reader.read();
        if (done) return;
        rest = new Uint8Array([...rest, ...value]);
        for (;;) {
          let size = 0,
            at = 0,
            shift = 1;
          while (at < rest.length) {
            const c = rest[at++];
            size += (c % 128) * shift;
            shift *= 128;
            if (c < 128) {
              shift = 0;
              break;
            }
          }
          if (shift || rest.length < at + size) break;
          this.frames.push(fields(rest.subarray(at, at + size)));
          rest = rest.slice(at + size);
          this.waiting.splice(0).forEach((wake) => wake());
        }
      }
    }

    async until(wanted) {
      for (;;) {
        const frame = this.frames.find(wanted);
        if (frame) return frame;
        await new Promise((wake) => this.waiting.push(wake));
      }
    }

    async ask(id, field, command) {
      const frame = [...number(1, id), ...inner(field, command)];
      await this.out.write(new Uint8Array([...varint(frame.length), ...frame]));
      const reply = await this.until((f) => f[1] === id);
      if (reply[2]) throw new Error(string(fields(reply[2])[3]));
      return reply;
    }

    async enter(name, room) {
      const connected = await this.ask(1, 2, text(1, `anonymous:${name}`));
      await this.ask(2, 4, text(1, room));
      return string(fields(connected[3])[2]);
    }

    say(id, room, words) {
      return this.ask(id, 6, [...text(1, room), ...text(2, `k${id}`), ...text(4, words)]);
    }

    // heard waits for a message of some words in a batch.
    async heard(words) {
      await this.until((f) => f[16] && string(f[16]).includes(words));
    }
  }
  window.Client = Client;
};

try {
  const tab = async () => {
    const opened = await (await browser.newContext({ bypassCSP: true })).newPage(); // the page's own policy is for the page's own script
    await opened.goto(page);
    await opened.evaluate(client);
    return opened;
  };
  const [ada, bob] = [await tab(), await tab()];
  const room = `webtransport-${Date.now()}`;
  await step("two people come in over WebTransport", async () => {
    for (const [who, name] of [
      [ada, "ada"],
      [bob, "bob"],
    ]) {
      const user = await who.evaluate(
        async ({ url, fingerprint, name, room }) => {
          window.client = new window.Client();
          await window.client.open(url, fingerprint);
          return window.client.enter(name, room);
        },
        { url, fingerprint, name, room },
      );
      assert.match(user, new RegExp(name));
    }
  });
  await step("each gets what the other says", async () => {
    const talk = (who, id, words) =>
      who.evaluate(({ id, room, words }) => window.client.say(id, room, words), { id, room, words });
    const hear = (who, words) => who.evaluate((words) => window.client.heard(words), words);
    await Promise.all([hear(bob, "what a night 好"), talk(ada, 3, "what a night 好")]);
    await Promise.all([hear(ada, "it is"), talk(bob, 3, "it is")]);
  });
  await step("a browser that leaves is gone", async () => {
    await bob.evaluate(async () => {
      window.client.transport.close();
      await window.client.transport.closed;
    });
  });
  await step("another certificate is refused", async () => {
    const outcome = await ada.evaluate(
      ({ url, hash }) =>
        new window.Client().open(url, hash).then(
          () => "came in",
          () => "refused",
        ),
      { url, hash: "00".repeat(32) },
    );
    assert.equal(outcome, "refused");
  });
} finally {
  await browser.close();
}
console.log(`${passed.length} passed, 0 failed`);
