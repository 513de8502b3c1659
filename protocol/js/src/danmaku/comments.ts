// The comments that a track knows, from HTTP answers and from its room. They may arrive twice, and in any order: a cached answer
// can contain a comment whose retraction has already arrived.
import type { Danmaku } from "../types.js";
import type { TrackComment } from "./types.js";

/** The length of a segment in milliseconds. All viewers ask for the same segments, so caches can answer. */
export const segmentLength = 120_000;

export const defaultSize = 25;

export const segmentOf = (at: number) => Math.floor(at / segmentLength);

/** What the server shows in place of a user id: FNV-1a of the room and the user. */
export function authorOf(room: string, user: string): string {
  let hash = 0x811c9dc5;
  for (const byte of new TextEncoder().encode(`${room}\n${user}`)) hash = Math.imul(hash ^ byte, 0x01000193);
  return (hash >>> 0).toString(16).padStart(8, "0");
}

export function commentOf(seq: number, text: string, danmaku: Danmaku, author: string, own: boolean): TrackComment {
  const { at, mode, color, size } = danmaku;
  return { seq, at, text, mode: mode || "scroll", color: color || "#ffffff", size: size || defaultSize, author, own };
}

export class Comments {
  /** By segment and seq. */
  private readonly segments = new Map<number, Map<number, TrackComment>>();
  private readonly retracted = new Set<number>();
  /** The seq of each author's last purge. */
  private readonly purges = new Map<string, number>();
  /** The seq of the notice that the track was deleted. */
  private deletedBefore = 0;
  private hiddenAuthors: ReadonlySet<string> = new Set();

  constructor(private readonly onRemoved: (comment: TrackComment) => void) {}

  /** Does nothing if the comment's segment already has `limit` comments. */
  add(comment: TrackComment, limit = Infinity): void {
    const { seq, at, author } = comment;
    const wasRemoved = seq < this.deletedBefore || this.retracted.has(seq) || seq < (this.purges.get(author) ?? 0);
    if (wasRemoved || this.isHidden(comment)) return;

    const segment = this.segments.get(segmentOf(at)) ?? new Map<number, TrackComment>();
    this.segments.set(segmentOf(at), segment);
    if (segment.size < limit) segment.set(seq, comment);
  }

  between(from: number, to: number): TrackComment[] {
    const found: TrackComment[] = [];
    for (const [index, segment] of this.segments) {
      if (index < segmentOf(from) || index > segmentOf(to)) continue;
      for (const comment of segment.values()) if (comment.at >= from && comment.at <= to) found.push(comment);
    }
    return found.sort((a, b) => a.at - b.at || a.seq - b.seq);
  }

  retract(seq: number): void {
    this.retracted.add(seq);
    for (const segment of this.segments.values()) {
      const comment = segment.get(seq);
      segment.delete(seq);
      if (comment) this.onRemoved(comment);
    }
  }

  purge(author: string, seq: number): void {
    this.purges.set(author, Math.max(seq, this.purges.get(author) ?? 0));
    this.remove((comment) => comment.author === author && comment.seq < seq);
  }

  /** Keeps out the comments of these authors from now on. Returns whether another author is no longer hidden. */
  hide(authors: ReadonlySet<string>): boolean {
    const previous = this.hiddenAuthors;
    this.hiddenAuthors = authors;
    this.remove((comment) => this.isHidden(comment));
    return [...previous].some((author) => !authors.has(author));
  }

  deleteBefore(seq: number): void {
    this.deletedBefore = Math.max(seq, this.deletedBefore);
    this.remove((comment) => comment.seq < seq);
  }

  remove(matches: (comment: TrackComment) => boolean): void {
    for (const segment of this.segments.values()) {
      for (const comment of segment.values()) {
        if (!matches(comment)) continue;
        segment.delete(comment.seq);
        this.onRemoved(comment);
      }
    }
  }

  /** Drops comments of a segment without reporting them as removed. */
  forget(index: number, matches: (comment: TrackComment) => boolean): void {
    const segment = this.segments.get(index);
    for (const comment of segment?.values() ?? []) if (matches(comment)) segment?.delete(comment.seq);
  }

  /** Forgets everything, because the room's seqs begin again. */
  clear(): void {
    this.remove(() => true);
    this.retracted.clear();
    this.purges.clear();
    this.deletedBefore = 0;
  }

  /** An author is a short hash, so an ignored user may have the same one as the viewer. */
  private isHidden({ author, own }: TrackComment): boolean {
    return !own && this.hiddenAuthors.has(author);
  }
}
