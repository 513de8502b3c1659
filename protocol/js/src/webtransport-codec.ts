// Converts between JSON frames, which the SDK uses, and binary frames, which edges use over WebTransport
// (docs/reference/protocol.md, sections 1.1 and 1.2).
import { fromBase64, toBase64 } from "./bytes.js";
import type * as wire from "./frames.js";
import { type Field, schema } from "./webtransport-schema.js";

/** Every browser with WebTransport has BigInt. Older ones must still parse this file to fall back, so it has no BigInt literals. */
declare const BigInt: {
  (value: number): bigint;
  asIntN(bits: number, value: bigint): bigint;
  asUintN(bits: number, value: bigint): bigint;
};

interface Frames {
  ClientFrame: wire.ClientFrame;
  ServerFrame: wire.ServerFrame;
}

/** The size limit of a frame from the server, in bytes (section 1.3). */
const maxServerFrame = 1_048_576;
/** A varint has seven bits per byte, and up to 64 bits. */
const maxVarintBytes = 10;

/** Protobuf's wire types: the low three bits of a field's tag. */
const wireType = { varint: 0, fixed64: 1, delimited: 2, fixed32: 5 };

/** The smallest and largest value of each integer type. JSON frames limit 64-bit integers to those that JavaScript can represent. */
const integers: Record<string, [min: number, max: number]> = {
  int32: [-(2 ** 31), 2 ** 31 - 1],
  uint32: [0, 2 ** 32 - 1],
  int64: [Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER],
  uint64: [0, Number.MAX_SAFE_INTEGER],
};

const base64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
const loneSurrogate = /\p{Surrogate}/u;

/** Both encodings leave out a field that has its default value, unless the field is optional or a list. */
const isOmitted = ([, , label]: Field, value: unknown) => !label && (value === 0 || value === "" || value === false);

/** Encodes a frame, with its length in front. Throws a TypeError that names the field if a value does not fit the schema. */
export const encodeFrame = <T extends keyof Frames>(type: T, frame: Frames[T]): Uint8Array => delimited(encode(type, frame));

function varint(value: number): Uint8Array {
  const bytes = [];
  let rest = BigInt.asUintN(64, BigInt(value));
  // Each byte contains seven bits, the lowest first. Its top bit says that another byte follows.
  for (; rest > 127; rest >>= BigInt(7)) bytes.push(Number(BigInt.asUintN(7, rest)) | 128);
  return Uint8Array.of(...bytes, Number(rest));
}

const delimited = (bytes: Uint8Array) => concat([varint(bytes.length), bytes]);

function encode(messageType: string, message: object): Uint8Array {
  const parts: Uint8Array[] = [];
  for (const [number, field] of Object.entries(schema[messageType]!)) {
    const [name, type, label] = field;
    const value = (message as Record<string, unknown>)[name];
    if (value === undefined || value === null) continue;

    // A tag is the field's number, followed by three bits for its wire type.
    const tag = varint(Number(number) * 8 + (type === "bool" || integers[type] ? wireType.varint : wireType.delimited));
    for (const item of label === "repeated" ? (value as unknown[]) : [value]) {
      const encoded = encodeValue(field, item);
      if (!isOmitted(field, item)) parts.push(tag, encoded);
    }
  }
  return concat(parts);
}

function encodeValue([name, type]: Field, value: unknown): Uint8Array {
  const invalid = (expected: string) => new TypeError(`${name} must be ${expected}`);
  const range = integers[type];
  if (range) {
    const [min, max] = range;
    if (typeof value !== "number" || !Number.isInteger(value) || value < min || value > max)
      throw invalid(`an integer from ${min} to ${max}`);
    return varint(value);
  }

  switch (type) {
    case "bool":
      if (typeof value !== "boolean") throw invalid("true or false");
      return varint(Number(value));
    case "string":
      if (typeof value !== "string") throw invalid("a string");
      // TextEncoder would replace it without an error.
      if (loneSurrogate.test(value)) throw invalid("text without an unpaired surrogate (half an emoji)");
      return delimited(new TextEncoder().encode(value));
    case "bytes":
      if (typeof value !== "string" || !base64.test(value)) throw invalid("base64");
      return delimited(fromBase64(value));
    default:
      if (typeof value !== "object" || !value || Array.isArray(value)) throw invalid("an object");
      return delimited(encode(type, value));
  }
}

/** Reads protobuf values from the start of some bytes. Throws at their end. */
class Reader {
  private at = 0;

  constructor(private readonly bytes: Uint8Array) {}

  get remaining(): number {
    return this.bytes.length - this.at;
  }

  /** Whether the remaining bytes end in the middle of a varint. */
  get varintIsPartial(): boolean {
    return this.remaining < maxVarintBytes && this.bytes.subarray(this.at).every((byte) => byte > 127);
  }

  take(length: number): Uint8Array {
    if (length < 0 || length > this.remaining) throw new Error("a field is longer than its frame");

    const start = this.at;
    this.at += length;
    return this.bytes.subarray(start, this.at);
  }

  varint(): number {
    let value = BigInt(0);
    for (let i = 0; i < maxVarintBytes && this.remaining; i++) {
      const byte = this.bytes[this.at++]!;
      value |= BigInt(byte & 127) << BigInt(7 * i);
      if (byte < 128) return Number(BigInt.asIntN(64, value));
    }
    throw new Error("a number has no end");
  }

  field(type: number): number | Uint8Array {
    if (type === wireType.varint) return this.varint();
    if (type === wireType.delimited) return this.take(this.varint());
    if (type === wireType.fixed64) return this.take(8);
    if (type === wireType.fixed32) return this.take(4);
    throw new Error(`a field has the wire type ${type}`);
  }
}

function decode(messageType: string, bytes: Uint8Array, utf8: TextDecoder): object {
  const message: Record<string, unknown> = {};
  for (const reader = new Reader(bytes); reader.remaining;) {
    const tag = reader.varint();
    const raw = reader.field(tag % 8);
    const field = schema[messageType]![Math.floor(tag / 8)];
    if (!field) continue; // from a newer edge

    const [name, , label] = field;
    const value = decodeValue(field, raw, utf8);
    if (label === "repeated") ((message[name] ??= []) as unknown[]).push(value);
    else if (!isOmitted(field, value)) message[name] = value;
  }
  return message;
}

function decodeValue([name, type]: Field, raw: number | Uint8Array, utf8: TextDecoder): unknown {
  if (typeof raw === "number") {
    if (type === "bool") return raw !== 0;
    if (integers[type]) return raw;
  } else {
    if (type === "string") return utf8.decode(raw);
    if (type === "bytes") return toBase64(raw);
    if (schema[type]) return decode(type, raw, utf8);
  }
  throw new Error(`${name} is not of the type ${type}`);
}

function concat(chunks: Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(chunks.reduce((length, chunk) => length + chunk.length, 0));
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}

/**
 * Returns a function that takes the next chunk of a stream, and returns the frames that the chunk completes. It throws
 * if the stream is not one of frames.
 */
export function frameDecoder<T extends keyof Frames>(type: T): (chunk: Uint8Array) => Frames[T][] {
  const utf8 = new TextDecoder("utf-8", { ignoreBOM: true }); // keeps a byte order mark at the start of a text
  let chunks: Uint8Array[] = [];
  let buffered = 0;
  let frameLength = 0; // of the frame that `chunks` begins; 0 if its length has not been read yet

  return (chunk) => {
    chunks.push(chunk);
    buffered += chunk.length;
    if (buffered < frameLength) return [];

    const reader = new Reader(concat(chunks));
    const frames: Frames[T][] = [];
    // The stream alternates between a length and a frame. Continue while the next of these has arrived completely.
    while (frameLength ? reader.remaining >= frameLength : !reader.varintIsPartial) {
      if (frameLength) {
        frames.push(decode(type, reader.take(frameLength), utf8));
        frameLength = 0;
      } else {
        frameLength = reader.varint();
        if (frameLength < 1 || frameLength > maxServerFrame)
          throw new Error(`a frame has ${frameLength} bytes, not 1 to ${maxServerFrame}`);
      }
    }

    buffered = reader.remaining;
    chunks = [reader.take(buffered)];
    return frames;
  };
}
