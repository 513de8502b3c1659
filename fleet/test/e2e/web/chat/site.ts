// A site on another origin than the edge, with the strictest Content Security Policy that allows the chat.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import type { Server, User } from "./server.js";

/** Relative to fleet/test/e2e/web, where the scripts run. */
const sampleVideo = "../../../dev/page/sample.webm";

/** Nothing else on the page has the emotes' colour, so a test can find them on a canvas. */
export const emoteColor = [255, 196, 0];

const emote = `<svg xmlns="http://www.w3.org/2000/svg" width="56" height="56"><circle cx="28" cy="28" r="27" fill="rgb(${emoteColor})"/>
<path d="M19 19v6M37 19v6M16 35q12 13 24 0" fill="none" stroke="#402" stroke-width="5" stroke-linecap="round"/></svg>`;

const style = `:root[data-theme=dark] { color-scheme: dark; background: #111 }
body { margin: 0 }
main { display: flex; flex-direction: column; height: 100vh }
h1 { position: absolute; top: -9em }
video { display: block; width: 100%; aspect-ratio: 16 / 9; background: #000 }
barrage-chat { flex: 1; height: auto; min-height: 0 }`;

export const watchdog = `window.complaints = [];
addEventListener("securitypolicyviolation", (event) => complaints.push(event.violatedDirective + " forbids " + event.blockedURI));
addEventListener("error", (event) => complaints.push(event.message));
addEventListener("unhandledrejection", (event) => complaints.push(String(event.reason)));`;

export class Site {
  /** Stands for the login session. Without a user, /chat-token responds with 401. */
  user?: User;
  /** /chat-token waits for this. */
  tokenGate: Promise<unknown> = Promise.resolve();
  emoteCodes = [":wave:", "Kappa"];
  /** Scripts by their path. With /sdk/chat.js among them, the page loads the element from here instead of from the edge. */
  scripts: Record<string, string> = {};
  /** Whole pages by their path. They may have inline scripts and styles, so they get no policy. */
  readonly pages: Record<string, string> = {};

  private readonly http = createServer(async (request, response) => {
    const page = this.pages[new URL(request.url ?? "/", this.url).pathname];
    if (page) return response.writeHead(200, { "Content-Type": "text/html" }).end(page);

    const [status, type, body] = await this.route(request);
    response.writeHead(status, { "Content-Type": type, "Content-Security-Policy": this.policy, "Cache-Control": "no-store" });
    response.end(body);
  });

  constructor(private readonly server: Server) {}

  async start(): Promise<void> {
    await once(this.http.listen(0, "127.0.0.1"), "listening");
  }

  close(): void {
    this.http.close();
    this.http.closeAllConnections();
  }

  get url(): string {
    return `http://127.0.0.1:${(this.http.address() as AddressInfo).port}`;
  }

  private get policy(): string {
    const edge = this.server.url;
    return [
      "default-src 'none'",
      `script-src 'self' ${edge}`,
      `connect-src 'self' ${edge.replace("http", "ws")}`,
      "style-src 'self'",
      "img-src 'self'",
      "media-src 'self'",
      "require-trusted-types-for 'script'",
    ].join("; ");
  }

  /** The query becomes the element's attributes. */
  private page(query: URLSearchParams): string {
    const hasOwnElement = "/sdk/chat.js" in this.scripts;
    if (hasOwnElement) query.set("endpoint", this.server.url);

    const attributes = [...query].map(([name, value]) => `${name}="${value}"`).join(" ");
    const video =
      '<div id="player"><video id="video" src="/video.webm" muted></video></div><input id="search" aria-label="Search">';
    return `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
      <title>A site</title><link rel="icon" href="/emote.svg"><link rel="stylesheet" href="/style.css">
      <script src="/watchdog.js"></script>
      <script type="module" src="${hasOwnElement ? "" : this.server.url}/sdk/chat.js"></script>
      <main><h1>A site</h1>${query.has("video") ? video : ""}
      <barrage-chat id="chat" token-url="/chat-token" emotes-url="/emotes.json" ${attributes}></barrage-chat></main>`;
  }

  private async route(request: IncomingMessage): Promise<[status: number, type: string, body: string | Buffer]> {
    const { pathname, searchParams } = new URL(request.url ?? "/", this.url);
    const script = this.scripts[pathname];
    if (script) return [200, "text/javascript", script];

    switch (pathname) {
      case "/empty":
        return [200, "text/html", '<!doctype html><link rel="icon" href="/emote.svg"><title>A pop-out window</title>'];
      case "/":
        return [200, "text/html", this.page(searchParams)];
      case "/style.css":
        return [200, "text/css", style];
      case "/watchdog.js":
        return [200, "text/javascript", watchdog];
      case "/emotes.json":
        return [200, "application/json", JSON.stringify(Object.fromEntries(this.emoteCodes.map((code) => [code, "/emote.svg"])))];
      case "/emote.svg":
        return [200, "image/svg+xml", emote];
      case "/video.webm":
        return [200, "video/webm", readFileSync(sampleVideo)];
      case "/chat-token":
        await this.tokenGate;
        return this.user ? [200, "text/plain", this.server.token(this.user)] : [401, "text/plain", "signed out"];
      default:
        return [404, "text/plain", "not found"];
    }
  }
}
