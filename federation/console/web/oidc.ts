// The browser's part of sign-in by OpenID Connect. The tab remembers the attempt, so any federation process can finish it.
import { change } from "./api.ts";

const ATTEMPT = "barrage-sign-in";
const SIGN_OUT = "barrage-sign-out";

interface Attempt {
  url: string;
  state: string;
  nonce: string;
  verifier: string;
  /** The page that the user wanted. */
  hash: string;
}

const redirect_uri = location.origin + location.pathname;

/** Carries the provider's answer from a second window to the tab that opened it. */
const channel = new BroadcastChannel(ATTEMPT);

async function start(again: boolean): Promise<Attempt> {
  return { ...(await change<Attempt>("POST", "signin/start", { redirect_uri, again }, "")), hash: location.hash };
}

async function finish({ nonce, verifier }: Attempt, answer: URLSearchParams): Promise<string> {
  if (answer.has("error")) {
    const cause = [answer.get("error"), answer.get("error_description")].filter(Boolean).join(": ");
    throw new Error(`The identity provider did not sign you in (${cause})`);
  }
  const body = { redirect_uri, nonce, verifier, code: answer.get("code"), iss: answer.get("iss") ?? "" };
  const { token, sign_out_url } = await change<{ token: string; sign_out_url?: string }>("POST", "signin/finish", body, "");
  if (sign_out_url) sessionStorage.setItem(SIGN_OUT, sign_out_url);
  return token;
}

/** Goes to the provider. With again, it asks for a password even if it remembers the user. */
export async function signInHere(again: boolean) {
  const attempt = await start(again);
  sessionStorage.setItem(ATTEMPT, JSON.stringify(attempt));
  location.assign(attempt.url);
}

/** Signs in through a second window, so that this page keeps its unsaved work. It returns the token. */
export async function signInBeside(): Promise<string> {
  const popup = window.open("", "_blank", "popup,width=520,height=680"); // browsers allow it only during the click
  if (!popup) throw new Error("The browser has blocked the sign-in window. Allow pop-ups for this page, or reload it");
  const attempt = await start(false).catch((error) => {
    popup.close();
    throw error;
  });
  popup.opener = null;
  popup.location.assign(attempt.url);
  return new Promise((resolve) => {
    channel.onmessage = ({ data }) => {
      const answer = new URLSearchParams(data);
      if (answer.get("state") !== attempt.state) return;
      channel.onmessage = null;
      channel.postMessage(`taken ${attempt.state}`);
      resolve(finish(attempt, answer));
    };
  });
}

/** How long a second window waits for its tab to take the answer, in milliseconds. */
const TAB_TIMEOUT = 2000;

/** If the provider has sent the browser here, finishes the attempt and returns the token. */
export async function returned(): Promise<string | undefined> {
  const answer = new URLSearchParams(location.search);
  if (!answer.has("state")) return undefined;
  const attempt: Attempt | null = JSON.parse(sessionStorage.getItem(ATTEMPT) ?? "null");
  sessionStorage.removeItem(ATTEMPT);
  history.replaceState(null, "", location.pathname + (attempt?.hash ?? ""));
  if (attempt && attempt.state === answer.get("state")) return finish(attempt, answer);

  channel.postMessage(answer.toString());
  const taken = await new Promise((resolve) => {
    channel.onmessage = ({ data }) => data === `taken ${answer.get("state")}` && resolve(true);
    setTimeout(resolve, TAB_TIMEOUT, false);
  });
  if (!taken) throw new Error("This sign-in was not started in this tab, or has expired. Sign in again");
  window.close();
  throw new Error("The sign-in continues in the console's first tab. You can close this window");
}

/** Returns the address that ends the session at the provider, if it has one, and forgets it. */
export function takeSignOutAddress(): string | null {
  const address = sessionStorage.getItem(SIGN_OUT);
  sessionStorage.removeItem(SIGN_OUT);
  return address;
}
