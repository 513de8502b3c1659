// The console's entry point: who is signed in, and the header that says so.
import { ApiError, explain, get } from "./api.ts";
import { returned, takeSignOutAddress } from "./oidc.ts";
import { showPages } from "./routes.ts";
import { type Caller, session } from "./session.ts";
import { signInForm } from "./signin.ts";
import { closeDialogs } from "./ui/dialog.ts";
import { type Child, el, fill, update } from "./ui/dom.ts";
import { duration, MINUTE, SECOND } from "./ui/format.ts";
import { refreshAll } from "./ui/live.ts";
import { button, note, tag } from "./ui/parts.ts";
import { themeChoice } from "./ui/theme.ts";

const WARN_BEFORE_EXPIRY = 10 * MINUTE;

const nav = el("nav", { "aria-label": "Pages" });
const account = el("div", { class: "account" });
const main = el("main", { tabindex: -1 });
let pages = new AbortController();
let renewal: HTMLDialogElement | undefined;

/** Signs in with a token. If user and role are the same as before, the page stays as it is. */
async function enter(token: string) {
  const before = session.me;
  const me = await get<Caller>("v1/me", {}, token);
  session.me = me;
  session.token = token;
  renewal?.close();
  drawAccount();

  if (before?.user === me.user && before.role === me.role) return refreshAll();
  pages.abort();
  pages = new AbortController();
  showPages(nav, main, pages.signal);
}

function leave(mode: "first" | "again", refusal?: string, intro?: Child) {
  session.me = undefined;
  pages.abort();
  closeDialogs();
  drawAccount();
  fill(nav);
  fill(main, signInForm({ title: "Sign in", intro, refusal, mode, enter }));
  document.title = "Sign in · Barrage";
}

function signOut() {
  const href = takeSignOutAddress();
  session.token = "";
  leave("again", "", note("You are signed out. ", href && el("a", { href }, "Sign out of the identity provider too")));
}

/** Asks for a new sign-in over the page, which keeps what the user has typed. */
function renew(title: string) {
  if (renewal || !session.me) return;
  const intro = note("Sign in again to continue. This page keeps what you have typed.");
  const form = signInForm({ title, intro, mode: "beside", enter });
  form.append(button("Sign out", signOut));

  renewal = el("dialog", { "aria-label": title }, form);
  renewal.onclose = () => {
    renewal?.remove();
    renewal = undefined;
  };
  document.body.append(renewal);
  renewal.showModal();
}

function drawAccount() {
  const { me } = session;
  if (!me) return update(account);
  const left = Date.parse(me.expires) - Date.now();
  const warning = left > 0 ? `Session ends in ${duration(left)}` : "Session has ended";
  update(
    account,
    left < WARN_BEFORE_EXPIRY && button(warning, () => renew("Renew your session"), { class: "warn", "data-key": "renew" }),
    el("bdi", { title: me.user }, me.name || me.user),
    tag(me.role),
    button("Sign out", signOut),
  );
}

const isLocal = ["127.0.0.1", "localhost", "[::1]"].includes(location.hostname);

// The link of "barrage dev" has a token. On other hosts, a link could sign its reader in as somebody else.
function takeTokenFromLink() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!token) return undefined;
  history.replaceState(null, "", location.pathname);
  return isLocal ? token : undefined;
}

async function start() {
  try {
    const token = takeTokenFromLink() ?? (await returned()) ?? session.token;
    if (token) await enter(token);
    else leave("first", "", isLocal && note("On a dev server, open the console link in its terminal. That link signs you in."));
  } catch (error) {
    const status = error instanceof ApiError ? error.status : 0;
    if (status === 401) session.token = "";
    leave(status === 403 ? "again" : "first", explain(error));
  }
}

session.onExpired = () => renew("Your session has ended");
document.body.prepend(
  button("Skip to the content", () => main.focus(), { class: "skip" }),
  el(
    "header",
    { class: "top" },
    el("a", { class: "brand", href: "#/" }, el("img", { src: "icon.svg", alt: "" }), el("span", {}, "Barrage")),
    nav,
    account,
    themeChoice(),
  ),
  main,
);
setInterval(drawAccount, SECOND);
addEventListener("hashchange", () => location.hash.startsWith("#token=") && start());
start();
