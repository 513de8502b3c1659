// What a client keeps over a page reload: its user, its unanswered publishes, and the resume token.
import { fromBase64 } from "./bytes.js";
import { now } from "./clock.js";
import type { Connection } from "./connection.js";
import type * as wire from "./frames.js";
import type { ClientOptions, Danmaku, Draft, StorageLike } from "./types.js";

/**
 * The stored form. Pages with older versions of the SDK read and write it too. `until` is in Unix milliseconds. Those versions
 * write no `author`, and mean `user`.
 */
type Saved = [user: string | null, resume: string | null, publishes: SavedPublish[]];
type SavedPublish = [publish: wire.Publish, until: number, author?: string];

/** Storage may be full, blocked or contain foreign data. In that case nothing survives a page reload. */
function withStorage(options: ClientOptions, use: (storage: StorageLike, name: string) => void): void {
  if (options.storage === false) return;
  try {
    use(options.storage ?? sessionStorage, `barrage ${options.endpoints ?? options.discover}`);
  } catch {}
}

/** Pass `resume` only when the page is suspended, so that a duplicated tab cannot take the session over. */
export function save(options: ClientOptions, connection: Connection, resume?: string): void {
  withStorage(options, (storage, name) => {
    storage.removeItem(name); // leave no stale state behind if the new state does not fit

    const { outbox, state, tokenUser } = connection;
    const publishes: SavedPublish[] = [];
    for (const { encoded, deadline, author } of outbox.pending) {
      // The next page could neither send nor show the message of an unknown author.
      const user = author.user ?? tokenUser;
      if (user !== undefined) publishes.push([encoded, Date.now() + deadline.at - now(), user]);
    }

    const saved: Saved = [state.user ?? null, resume ?? null, publishes];
    storage.setItem(name, JSON.stringify(saved));
  });
}

export function restore(options: ClientOptions, connection: Connection): void {
  withStorage(options, (storage, name) => {
    const text = storage.getItem(name);
    if (!text) return;
    storage.removeItem(name);

    const [user, resume, publishes] = JSON.parse(text) as Saved;
    if (!Array.isArray(publishes)) return;

    connection.resume = resume ?? undefined;
    connection.state = { ...connection.state, user: user ?? undefined };

    for (const [encoded, until, author = user] of publishes) {
      if (author === null) continue;

      const { room = "", key, text, kind, data, reply_to: replyTo, reply_epoch: replyEpoch, danmaku, traceparent } = encoded;
      const timeout = until - Date.now();
      if (!(timeout > 0)) continue; // after the timeout, the server may have forgotten the key

      const { at_ms: at = 0, ...style } = danmaku ?? {};
      const draft: Draft = { text, kind, replyTo, replyEpoch, traceparent, data: data ? fromBase64(data) : undefined };
      if (danmaku) draft.danmaku = { at, ...style } as Danmaku;

      connection.outbox.add(room, draft, { key, timeout }, { author: { user: author }, maybeSent: true });
    }
  });
}
