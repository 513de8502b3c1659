// The application of the behaviour vectors, on the SDK.
import { type BarrageError, type Client, createClient, type Room, type Sanction } from "@barrage-im/client";
import { react } from "@barrage-im/client/reactions";
import type { Action, App, Setup } from "./app.ts";

const sanctionOf = (s?: Sanction) => ({ action: s?.action, until_ms: s?.until, reason: s?.reason, by_rights: s?.byRights });

export class SdkApp implements App {
  readonly rooms = new Map<string, Room>();
  private readonly setup: Setup;
  private readonly client: Client;

  constructor(setup: Setup) {
    const { endpoints, token, WebSocket, see } = setup;
    this.setup = setup;
    this.client = createClient({ endpoints, token, WebSocket, storage: false });
    this.client.on("state", ({ phase, error }) => phase === "closed" && see("closed", { code: error?.code }));
  }

  act(action: Action): void {
    const { app, room } = action;
    if (app === "join") this.join(action);
    else if (app === "publish") this.publish(action);
    else if (app === "leave") this.room(room).leave();
    else if (app === "react") react(this.room(room), action.kind);
    else if (app === "report")
      this.room(room)
        .report(action.seq, action.reason)
        .catch(() => {});
    else if (app === "ignore") this.client.ignore(action.user);
    else if (app === "unignore") this.client.unignore(action.user);
    else if (app === "reconnect") this.client.reconnect();
    else if (app === "background") this.client.background(action.on);
    else throw Error(`an application does not know how to ${app}`);
  }

  shown(room: string) {
    return this.room(room).messages.filter(({ status }) => status === "sent");
  }

  close(): void {
    this.client.close();
  }

  private room(name: string): Room {
    const room = this.rooms.get(name);
    if (!room) throw Error(`the application has not joined ${name}`);
    return room;
  }

  private publish({ room, text, key, traceparent, reply_to, as }: Action): void {
    const { see, timeout } = this.setup;
    this.room(room)
      .publish({ text, traceparent, replyTo: reply_to }, { key, timeout })
      .then(
        (ack) => see("accepted", { publish: as, ...ack }),
        ({ code, outcome, seq }: BarrageError) => see("refused", { publish: as, code, outcome, seq }),
      );
  }

  private join({ room: name, recent, deliver_rate }: Action): void {
    const { see } = this.setup;
    const room = this.client.room(name, { recent, deliverRate: deliver_rate });
    this.rooms.set(name, room);

    room.on("message", (message) => see("message", message));
    room.on("gap", (gap) => see("gap", gap));
    room.on("reset", ({ reason }) => reason === "user" && see("reset", { room: name }));
    room.on("presence", (presence) => see("presence", presence));
    room.on("sanction", (sanction) => see("sanction", sanctionOf(sanction)));

    let wasLost = false;
    room.on("state", ({ phase, error, slowMode, messageBytes, user, role, can, sanction: inForce }) => {
      const sanction = sanctionOf(inForce);
      if (phase !== "lost") see("rules", { slow_mode_ms: slowMode, message_bytes: messageBytes, user, role, can, sanction });
      else if (!wasLost) see("lost", { room: name, code: error?.code, sanction });
      wasLost = phase === "lost";
    });
  }
}
