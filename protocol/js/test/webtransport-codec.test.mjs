// The codec between JSON frames and binary ones, against the golden frames that the Go code is tested with.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { encodeFrame, frameDecoder } from "../dist/webtransport-codec.js";

const testdata = new URL("../../testdata/", import.meta.url);
const read = (name) => readFileSync(new URL(name, testdata), "utf8").trim();
const bytes = (hex) => Buffer.from(hex.replaceAll(" ", ""), "hex");
const decode = (hex) => frameDecoder("ServerFrame")(bytes(hex));

const goldens = readdirSync(testdata)
  .filter((name) => name.endsWith(".hex"))
  .map((name) => ({
    name,
    type: name.startsWith("client_") ? "ClientFrame" : "ServerFrame",
    hex: read(name),
    frame: JSON.parse(read(name.replace(/hex$/, "json"))),
  }));

test("every golden frame is encoded and decoded exactly", () => {
  assert.ok(goldens.length > 50, `only ${goldens.length} golden frames were found`);
  for (const { name, type, hex, frame } of goldens) {
    assert.deepEqual(frameDecoder(type)(bytes(hex)), [frame], name);
    assert.equal(Buffer.from(encodeFrame(type, frame)).toString("hex"), hex, name);
  }
});

test("a stream may be cut into chunks anywhere", () => {
  const frames = goldens.filter(({ type }) => type === "ServerFrame");
  const stream = bytes(frames.map(({ hex }) => hex).join(""));
  for (const size of [1, 2, 3, 7, 100, 1000, stream.length]) {
    const next = frameDecoder("ServerFrame");
    const decoded = [];
    for (let at = 0; at < stream.length; at += size) decoded.push(...next(stream.subarray(at, at + size)));
    assert.deepEqual(
      decoded,
      frames.map(({ frame }) => frame),
    );
  }
});

test("values at the limits of their types are kept", () => {
  const message = { seq: Number.MAX_SAFE_INTEGER, time_ms: Number.MIN_SAFE_INTEGER, text: "\ufeff😀\n\0", data: "/w==" };
  const frame = { batch: { messages: [message, {}, { text: "x".repeat(1_000_000) }] } };
  assert.deepEqual(frameDecoder("ServerFrame")(encodeFrame("ServerFrame", frame)), [frame]);
});

test("defaults and unknown members are left out, but not since: 0", () => {
  const join = { room: "a", epoch: "", since: 0, recent: 0, samples: false, deliver_rate: null, colour: "red" };
  assert.deepEqual(frameDecoder("ClientFrame")(encodeFrame("ClientFrame", { join })), [{ join: { room: "a", since: 0 } }]);
});

test("fields of a newer edge are skipped, whatever their wire type", () => {
  assert.deepEqual(decode("1a 0801 f80705 f9070102030405060708 fa0702aabb fd0701020304"), [{ id: 1 }]);
});

test("bytes that are not frames are refused", () => {
  for (const [hex, problem] of [
    ["00", /0 bytes/],
    ["818040", /1048577 bytes/],
    ["ff".repeat(10), /no end/],
    ["02 0880", /no end/],
    ["02 1205", /longer than its frame/],
    ["01 0b", /wire type 3/],
    ["02 1001", /error is not of the type Error/],
    ["02 0a00", /id is not of the type uint64/],
  ])
    assert.throws(() => decode(hex), problem, hex);
});

test("a value that does not fit its field is refused, not changed", () => {
  for (const [frame, problem] of [
    [{ publish: { text: "\ud83d" } }, /text must be text without an unpaired surrogate/],
    [{ publish: { kind: 0 } }, /kind must be a string/],
    [{ publish: { data: "not base64" } }, /data must be base64/],
    [{ history: { limit: 1.5 } }, /limit must be an integer/],
    [{ history: { limit: 2 ** 32 } }, /limit must be an integer from 0 to 4294967295/],
    [{ history: { from: -1 } }, /from must be an integer/],
    [{ history: { from: "1" } }, /from must be an integer/],
    [{ history: { reverse: 1 } }, /reverse must be true or false/],
    [{ history: [] }, /history must be an object/],
  ])
    assert.throws(() => encodeFrame("ClientFrame", frame), problem);
});
