// Publishing to the fake server: docs/reference/protocol.md, section 5.
import type { Message, Publish, ServerFrame } from "../frames.js";
import { maxPublishTimeout } from "../limits.js";
import { badKey, badKind, badRoom, bytes, feedPrefix } from "./names.js";
import { type Refusal, refusal } from "./refusal.js";
import { hold } from "./review.js";
import type { Room } from "./room.js";
import type { Session } from "./service.js";

export function publish(session: Session, p: Publish, invalid?: string): ServerFrame {
  const { service, orders, user = { id: "" } } = session;
  const name = typeof p.room === "string" ? p.room : "";
  const order = Number.isSafeInteger(p.order) ? (p.order ?? 0) : 0;
  const unexpected = badRoom(name) ?? orders.unexpected(name, order);
  if (unexpected) return invalid ? refusal(100, invalid) : unexpected;
  const refuse = (reply: Refusal) => {
    orders.refused(name, order, reply.error.code ?? 0);
    return reply;
  };
  if (invalid) return refuse(refusal(100, invalid));
  const injected = service.refusal("publish");
  if (injected && "error" in injected) return refuse(injected);
  if (session.inFlight > service.settings.outstanding) {
    return refuse(refusal(203, "too many messages are unanswered; wait for their answers", { retry_after_ms: 100 }));
  }
  const bad = badKey(p.key ?? "") ?? badKind(p.kind ?? "");
  if (bad) return refuse(bad);

  const room = service.room(name);
  const was = room.known(user.id, p);
  if (was && "error" in was) return refuse(was);
  if (was) {
    orders.accepted(name, order);
    return { published: { room: name, seq: was.seq, time_ms: was.at, survive: "zone", epoch: room.epoch, duplicate: true } };
  }
  const denied = publishError(session, room, p);
  if (denied) return refuse(denied);

  const hasWord = room.settings.words?.some((word) => p.text?.toLowerCase().includes(word.toLowerCase()));
  if (hasWord && !service.moderates(user.id, room))
    return refuse(refusal(140, "this room does not allow a word of the message", { rule: "words" }));
  const verdict = service.settings.filter?.(p.text ?? "", name, user.id);
  if (verdict === "block") return refuse(refusal(140, "the room's filter does not let this message through"));
  if (verdict === "hold") {
    hold(service, room, user, p);
    return refuse(refusal(141, "the message waits for a moderator; do not send it again"));
  }
  const mask = typeof verdict === "object" ? verdict.mask : undefined;
  const as: Partial<Message> = {};
  if (mask !== undefined) as.text = mask;
  if (verdict === "shadow") as.shadow = true;
  const message = room.publish(user, p, as);
  orders.accepted(name, order);
  service.deliver(room, [message]);
  const { seq, time_ms } = message;
  const masked = mask === undefined ? {} : { verdict: "mask", text: mask };
  return {
    published: { room: name, seq, time_ms, survive: "zone", epoch: room.epoch, ...masked } as ServerFrame["published"],
  } as ServerFrame;
}

/** Returns an error if the room does not accept the message. */
function publishError({ service, user = { id: "" } }: Session, room: Room, p: Publish): Refusal | undefined {
  const { id } = user;
  if (room.name.startsWith(feedPrefix))
    return refusal(121, "clients cannot publish to a moderation feed; publish to the room instead");
  if (room.revoked.has(id)) return refusal(121, "the token does not allow publish in this room");
  const sanction = room.sanctioned(user, "ban", "mute");
  if (sanction) return sanction;
  if (room.reservedKinds.includes(p.kind ?? "")) return refusal(121, `only a back end may publish the kind ${p.kind}`);
  const size = bytes(p.text ?? "") + (p.data ? atob(p.data).length : 0);
  if (size > room.messageBytes)
    return refusal(103, `the message has ${size} bytes, but this room accepts at most ${room.messageBytes}`);
  if (!size && !p.kind) return refusal(108, "a message must have a text, data or a kind");
  if ((p.timeout_ms ?? 0) > maxPublishTimeout) return refusal(108, `timeout_ms must be at most ${maxPublishTimeout}`);
  const wait = service.moderates(id, room) ? 0 : room.wait(id);
  return wait ? refusal(201, "the room takes one message per user in a while", { retry_after_ms: wait }) : undefined;
}
