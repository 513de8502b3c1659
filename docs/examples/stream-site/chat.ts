// The viewer's page.
import { createClient, type Entry, type RoomState } from "@barrage-im/client";
import { moderatorTools } from "./moderator.js";
import { at, attempt, button, element, listOf, said } from "./ui.js";

for (const [field, value] of new URLSearchParams(location.search))
  if (["name", "account"].includes(field)) at(field).value = value;
const session = () => fetch(`/session${location.search}`).then((response) => response.json());
const { edge, room: name } = await session();
const client = createClient({ endpoints: edge, token: async () => (await session()).token });
const room = client.room(name);
const toolsFor = moderatorTools(room);

// The page's address stands for your login session, so that each tab can have its own user.
const isSignedIn = () => new URLSearchParams(location.search).has("name");
function changeUser(query: string): void {
  history.replaceState(null, "", `/${query}`);
  at("sign-out").hidden = !isSignedIn();
  client.reconnect(); // it fetches a token for the new user
}
at("sign-out").hidden = !isSignedIn();
at("sign-out").onclick = () => changeUser("");
at("account-form").onsubmit = (event) => {
  event.preventDefault();
  changeUser(`?${new URLSearchParams({ name: at("name").value, account: at("account").value })}`);
};

function openMenu(entry: Entry): void {
  const { can } = room.state;
  const reason = () => at("reason").value;
  const actions = can.moderate ? toolsFor(entry, reason) : [];
  if (entry.own && can.retractOwn) actions.push(button("Delete", () => room.retract(entry.seq)));
  if (!entry.own && can.report) actions.push(button("Report", () => room.report(entry.seq, reason())));
  at("chosen").replaceChildren(said(entry));
  at("actions").replaceChildren(...actions);
  at("reason").value = "";
  at<HTMLDialogElement>("menu").showModal();
}

function draw(entry: Entry): HTMLElement {
  if (entry.gap) return element("li", "gap", element("i", "", "Some messages are missing here"));
  // Any client can choose a kind that the policy does not reserve, but none can set backEnd.
  const line = element("li", entry.backEnd && entry.kind === "highlight" ? "highlight" : entry.status, said(entry));
  const { error } = entry;
  if (error) line.append(element("small", "", error.code === "held" ? "Waiting for a moderator" : `Not sent: ${error.message}`));
  if (entry.status === "sent")
    line.append(
      Object.assign(
        button("⋯", () => openMenu(entry)),
        { ariaLabel: "Actions" },
      ),
    );
  return line;
}

const showLines = listOf("lines", draw, (entry) => entry); // an entry keeps its identity until it changes
room.on("messages", showLines);

function promptOf({ phase, error, sanction, settings }: RoomState): string {
  if (phase === "joined" && !isSignedIn()) return "Sign in to chat";
  if (sanction?.byRights && settings.writers === "tags") return "Only subscribers can chat now";
  if (sanction) return `You are ${sanction.action === "ban" ? "banned" : "muted"}. ${sanction.reason}`;
  return error?.message ?? (phase === "joined" ? "Send a message" : "Connecting…");
}

room.on("state", (state) => {
  const { writers, raid, pinned } = state.settings;
  const modes = [writers === "tags" && "Subscribers only", state.slowMode > 0 && "Slow mode", raid && "Raid mode"];
  at("modes").replaceChildren(...modes.flatMap((mode) => (mode ? element("span", "chip", mode) : [])));
  at("viewers").textContent = `${state.members} watching`;
  at("pin").replaceChildren(...(pinned ? [said(pinned)] : []));
  if (pinned && state.can.moderate) at("pin").append(button("Unpin", () => room.pin(null)));
  at("text").placeholder = promptOf(state);
  at("controls").disabled = !state.can.publish;
});

let order = crypto.randomUUID();
async function buyHighlight(text: string): Promise<void> {
  const response = await fetch(`/highlight${location.search}`, { method: "POST", body: JSON.stringify({ text, order }) });
  if (response.status < 429) order = crypto.randomUUID(); // otherwise the outcome is unknown: the next click repeats the order
  if (response.status !== 200) throw new Error((await response.json()).message);
}

at("compose").onsubmit = (event) => {
  event.preventDefault();
  attempt(async () => {
    if (event.submitter?.id === "buy") await buyHighlight(at("text").value);
    else room.publish(at("text").value); // its entry shows the outcome
    at("text").value = "";
    at("scroller").scrollTop = 0;
  });
};
