// Bytes and text, without what React Native and plain-HTTP pages lack: btoa, TextEncoder, crypto.randomUUID.
const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** Cuts a row of bits that comes in pieces of one size into pieces of another; what is left over at the end is dropped. */
const cut = (pieces: Iterable<number>, from: number, to: number): number[] => {
  const made: number[] = [];
  let bits = 0;
  let held = 0;
  for (const piece of pieces) {
    bits = (bits << from) | piece;
    for (held += from; held >= to; ) made.push((bits >> (held -= to)) & (2 ** to - 1));
  }
  return made;
};

/** Standard base64 with padding. */
export const toBase64 = (bytes: Uint8Array) =>
  cut([...bytes, 0, 0], 8, 6)
    .slice(0, Math.ceil(bytes.length / 3) * 4)
    .map((six, i) => (i < (bytes.length / 3) * 4 ? letters[six] : "="))
    .join("");

export const fromBase64 = (text: string) =>
  new Uint8Array(
    cut(
      [...text.replace(/=/g, "")].map((letter) => letters.indexOf(letter)),
      6,
      8,
    ),
  );

/** How many bytes of UTF-8 a JSON text takes. */
export const size = (json: string) => encodeURI(json).replace(/%../g, "-").length;

/** About 100 random bits, as digits. */
export const randomKey = () => `${Math.random()}${Math.random()}`;
