// Byte and text helpers that avoid btoa, TextEncoder and crypto.randomUUID, which React Native or plain-HTTP pages lack.
const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** Standard base64 with padding. */
export function toBase64(bytes: Uint8Array): string {
  let text = "";
  for (let i = 0; i < bytes.length; i += 3) {
    // Three bytes make 24 bits, which are written as four letters of 6 bits.
    const group = (bytes[i]! << 16) | ((bytes[i + 1] ?? 0) << 8) | (bytes[i + 2] ?? 0);
    const usedLetters = bytes.length - i + 1; // n bytes fill n + 1 letters
    for (let k = 0; k < 4; k++) text += k < usedLetters ? letters[(group >> (18 - 6 * k)) & 63] : "=";
  }
  return text;
}

export function fromBase64(padded: string): Uint8Array {
  const text = padded.replace(/=+$/, "");
  const bytes = new Uint8Array(Math.floor((text.length * 6) / 8));

  let bits = 0;
  let pendingBits = 0; // low bits not yet written to a byte
  let length = 0;
  for (const letter of text) {
    bits = (bits << 6) | letters.indexOf(letter);
    pendingBits += 6;
    if (pendingBits >= 8) {
      pendingBits -= 8;
      bytes[length++] = bits >> pendingBits;
    }
  }

  return bytes;
}

/** The length of a string in UTF-8 bytes. */
export function size(text: string): number {
  let bytes = 0;
  for (const character of text) {
    const point = character.codePointAt(0)!;
    bytes += point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4;
  }
  return bytes;
}

/** About 100 random bits, as letters and digits. */
export const randomKey = () => Math.random().toString(36).slice(2) + Math.random().toString(36).slice(2);
