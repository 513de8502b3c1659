// Finds the links that the site allows. A link shows its own address, so it cannot pretend to lead elsewhere.
import type { MessageCopy } from "../index.js";
import { warn } from "./context.js";
import { joins } from "./mentions.js";

/**
 * Matches `https://example.com:8443/wiki/Go_(game)?a[]=b`, and captures the host. It takes only ASCII, because letters of other scripts
 * can imitate a host, and Chinese text follows without a space. Punctuation at the end belongs to the sentence.
 */
const address =
  /https?:\/\/((?:[a-z\d-]+\.)*[a-z\d-]+)(?::\d+)?(?:(?=[/?#])(?:[\w!#-'*-/:;=?@~]*(?:[\w/=+-]|\([\w%]*\)|(?:\[[\w%]*\])+=))*)?/gi;

let parsed: { attribute?: string; words: string[] } = { words: [] };

/** The words of the attribute `links`: `all`, `moderators`, `back-end`, and hosts. */
function wordsOf(attribute: string): string[] {
  if (attribute !== parsed.attribute) {
    parsed = { attribute, words: attribute.toLowerCase().trim().split(/\s+/) };
    const wrong = parsed.words.find((word) => !/^(all|moderators|back-end|[a-z\d-]+(\.[a-z\d-]+)+)$/.test(word));
    if (wrong !== undefined) warn(`links takes all, moderators, back-end and hosts such as example.com, not "${wrong}"`);
  }
  return parsed.words;
}

/** Splits a text by this author so that the links that can be clicked are at the odd indexes. */
export function splitLinks(
  text: string,
  attribute: string | undefined,
  author: Pick<MessageCopy, "moderator" | "backEnd">,
): string[] {
  if (attribute === undefined) return [text];

  const words = wordsOf(attribute);
  const allows = (host: string) =>
    words.some((word) => {
      if (word === "moderators") return author.moderator;
      if (word === "back-end") return author.backEnd;
      return word === "all" || (word.includes(".") && `.${host}`.endsWith(`.${word}`));
    });

  const pieces: string[] = [];
  let end = 0;
  text.replace(address, (link: string, host: string, start: number) => {
    // In https://bank.example@evil.example, what looks like the host is a user name.
    const next = text.charAt(start + link.length);
    if (next === "@" || joins("a", next) || !allows(host.toLowerCase())) return "";

    pieces.push(text.slice(end, start), link);
    end = start + link.length;
    return "";
  });
  return [...pieces, text.slice(end)];
}
