// Finds @mentions in every script: for drawing, for highlighting and for suggestions.
import type { Context } from "./context.js";
import { fold, peopleOf } from "./people.js";

/** A name has at most this many bytes, so it has no more characters. */
const maxNameLength = 128;

/** How many @ signs of a text are examined. Each costs a search. */
const maxSigns = 20;

/** Letters of the scripts that put spaces between words. Korean has spaces, but attaches its particles to a name. */
const spacedWord = /^(?:(?![\p{scx=Hani}\p{scx=Hira}\p{scx=Kana}\p{sc=Hang}\u0e00-\u109f\u1780-\u17ff])[\p{L}\p{M}\p{N}_])+/u;

/** Whether the two characters would be read as parts of one word. */
export function joins(before: string, after: string): boolean {
  return /\p{M}/u.test(after) || (spacedWord.test(before) && spacedWord.test(after));
}

/** The indexes at which a mention may begin. An @ inside a word is part of an email address, and one after :// of a URL. */
export function mentionSigns(text: string): number[] {
  const indexes: number[] = [];
  const signOrUrl = /([@＠])|:\/\/[!-~]*/g;
  for (let count = 0; count < maxSigns; count++) {
    const match = signOrUrl.exec(text);
    if (!match) break;

    const { index, 1: sign } = match;
    if (!sign) continue;

    // While the viewer types, nothing may follow the sign yet.
    if (!joins(text.charAt(index - 1), text[index + 1] ?? "a")) indexes.push(index);
  }
  return indexes;
}

/**
 * Splits a text so that the mentions are at the odd indexes. `isKnown` gets a folded name.
 *
 * A mention is the longest known name after the sign, or else one word. Without spaces, an unknown name has no visible end.
 */
export function splitMentions(text: string, isKnown: (name: string) => boolean): string[] {
  const pieces: string[] = [];
  let end = 0;
  for (const sign of mentionSigns(text)) {
    const rest = fold(text.slice(sign + 1, sign + 2 + maxNameLength));
    let length = rest.length;
    while (length > 0 && !(isKnown(rest.slice(0, length)) && !joins(rest.charAt(length - 1), rest.charAt(length)))) length--;

    length ||= spacedWord.exec(rest)?.[0]?.length ?? 0;
    if (length === 0 || sign < end) continue;

    pieces.push(text.slice(end, sign), text.slice(sign, sign + 1 + length));
    end = sign + 1 + length;
  }
  return [...pieces, text.slice(end)];
}

/** Like `splitMentions`, with the names of the viewer and of those who have written lately. */
export function splitRoomMentions({ client, room }: Context, text: string): string[] {
  const viewer = fold(client.state.name ?? "");
  const { names } = peopleOf(room);
  return splitMentions(text, (name) => name === viewer || names.has(name));
}

export function mentionsViewer(context: Context, text: string): boolean {
  const { user = "", name = "" } = context.client.state;

  // The room may mask a part of the name, and others mention the name that they see.
  const shownName = peopleOf(context.room).latest.get(user)?.name || name;
  const names = [fold(name), fold(shownName)];
  const folded = fold(text);
  if (!names.some((name) => folded.includes(name))) return false;

  return splitRoomMentions(context, text).some((piece, i) => i % 2 === 1 && names.includes(fold(piece.slice(1))));
}
