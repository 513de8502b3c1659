// The custom element: its attributes and properties, and the client and the view that follow from them.
import { type Client, type ClientOptions, createClient, type TokenRequest } from "../index.js";
import { type Badge, type Context, type IgnoreChange, type RenderMessage, type Site, warn, warnOnce } from "./context.js";
import { create } from "./dom.js";
import { Draft } from "./draft.js";
import type { Strings } from "./english.js";
import { fetchEmotes, fetchToken } from "./fetching.js";
import { Hold } from "./hold.js";
import { isShown } from "./line.js";
import { SiteEvents } from "./site-events.js";
import { localeOf, second, stringsFor } from "./strings.js";
import { adoptStyles } from "./styles.js";
import type { PlayingDate } from "./video.js";
import { chatView, overlayView, type View } from "./view.js";

/** Properties that mirror an attribute with text. */
const reflected = {
  room: "room",
  events: "events",
  endpoint: "endpoint",
  discover: "discover",
  theme: "theme",
  tokenUrl: "token-url",
  emotesUrl: "emotes-url",
  signInUrl: "sign-in-url",
  links: "links",
  fade: "fade",
};

/** Properties without an attribute. */
const stored = ["client", "token", "emotes", "badges", "strings", "renderMessage", "playingDate", "ignored"];

/** A server has no HTMLElement, and only needs the import to succeed. */
const Base = (typeof HTMLElement === "undefined" ? Object : HTMLElement) as typeof HTMLElement;

/** `<barrage-chat room="live:42" token-url="/chat-token">`. See docs/reference/chat.md. */
export class BarrageChat extends Base {
  static readonly observedAttributes = [...Object.values(reflected), "lang", "token", "video", "overlay", "ignored"];
  /** For elements without an `endpoint`. An edge's /sdk/chat.js sets it to that edge. */
  static defaultEndpoint?: string;

  declare room?: string;
  /** Rooms with the site's own events, separated by spaces. Each event fires `siteevent`, and its text is shown as a notice. */
  declare events?: string;
  /** Edge URLs in order of preference, separated by spaces. */
  declare endpoint?: string;
  /** URLs of discovery, separated by spaces. It leads to the nearest region. `endpoint` is used if it fails. */
  declare discover?: string;
  declare theme?: "light" | "dark";
  declare tokenUrl?: string;
  declare emotesUrl?: string;
  declare signInUrl?: string;
  /** Whose links can be clicked. By default nobody's. */
  declare links?: string;
  /** Seconds after which a line leaves an overlay. */
  declare fade?: string | number;
  /**
   * The ids of the users whom the viewer ignores. The event `ignore` reports the viewer's changes. It may be an attribute. If it is
   * set, it replaces the list of `client`.
   */
  declare ignored?: readonly string[];
  /** The site's own client, instead of `endpoint` and a token. The element never closes it. */
  declare client?: Client;
  /** Instead of `token-url`. After changing a function, call `reconnect()` if it is for another user. */
  declare token?: ClientOptions["token"];
  /** Image URLs by code. They add to those from `emotes-url`. */
  declare emotes?: Record<string, string>;
  declare badges?: Record<string, Badge>;
  declare strings?: Partial<Strings>;
  declare renderMessage?: RenderMessage;
  /** The date of the video's current frame, such as `() => hls.playingDate`. Messages then wait for the video. */
  declare playingDate?: PlayingDate;

  private readonly values: Record<string, unknown> = {};
  private readonly frame = create("div", { class: "frame", part: "frame" });
  private readonly prefersDark = matchMedia("(prefers-color-scheme: dark)");
  private readonly site: Site = {
    emotes: {},
    badges: {},
    setIgnored: (user, isIgnored) => this.setIgnored(user, isIgnored),
  };
  private readonly siteEvents = new SiteEvents((event) => this.report("siteevent", event));
  private readonly drafts = new Map<string, Draft>();
  private videoElement?: HTMLVideoElement;
  private fetched: { url?: string; emotes?: Record<string, string> } = {};
  /** Each of these remembers what it was made from, and is replaced when that changes. */
  private ownClient?: { client: Client; source: string };
  private shown?: { view: View; client: Client; source: string };
  private siteSource = "";
  private isUpdateDue = false;

  static {
    for (const [property, attribute] of Object.entries(reflected)) {
      Object.defineProperty(BarrageChat.prototype, property, {
        get(this: BarrageChat) {
          return this.getAttribute(attribute) ?? undefined;
        },
        set(this: BarrageChat, value?: string | null) {
          if (value === undefined || value === null) this.removeAttribute(attribute);
          else this.setAttribute(attribute, value);
        },
      });
    }

    for (const property of stored) {
      Object.defineProperty(BarrageChat.prototype, property, {
        get(this: BarrageChat) {
          return this.values[property];
        },
        set(this: BarrageChat, value: unknown) {
          this.values[property] = value ?? undefined;
          this.requestUpdate();
        },
      });
    }
  }

  constructor() {
    super();
    const root = this.attachShadow({ mode: "open" });
    adoptStyles(root);
    root.append(this.frame);

    // Outside the shadow root, nobody can tell that a key went into an input. A player's shortcuts would take "f" or a space.
    for (const type of ["keydown", "keypress", "keyup"]) {
      root.addEventListener(type, (event) => {
        const { target, key, ctrlKey, metaKey } = event as KeyboardEvent;
        const isInInput = (target as Element).localName === "input";
        if (isInInput && key !== "Escape" && !ctrlKey && !metaKey) event.stopPropagation();
      });
    }

    // A property that was set before the element was defined hides the accessor.
    const self = this as unknown as Record<string, unknown>;
    for (const property of [...Object.keys(reflected), ...stored, "video", "overlay"]) {
      if (!Object.getOwnPropertyDescriptor(this, property)) continue;
      const value = self[property];
      delete self[property];
      self[property] = value;
    }
  }

  /** Shows only the messages, on a transparent background. */
  get overlay(): boolean {
    // React 18 writes `overlay={false}` as text.
    return (this.getAttribute("overlay") ?? "false") !== "false";
  }

  set overlay(value: boolean | "" | undefined) {
    if (value || value === "") this.setAttribute("overlay", "");
    else this.removeAttribute("overlay");
  }

  /** The video that messages fly over, or its id. */
  get video(): HTMLVideoElement | string | undefined {
    return this.videoElement ?? this.getAttribute("video") ?? undefined;
  }

  set video(value: HTMLVideoElement | string | null | undefined) {
    this.videoElement = typeof value === "string" ? undefined : (value ?? undefined);
    if (typeof value === "string") this.setAttribute("video", value);
    else this.removeAttribute("video");
    this.requestUpdate();
  }

  /** Fetches a new token. Call it when the viewer signs in or out, or gets other rights. */
  reconnect(): void {
    this.shown?.client.reconnect();
  }

  connectedCallback(): void {
    this.prefersDark.addEventListener("change", this.requestUpdate);
    this.shown?.view.moved();
    this.requestUpdate();
  }

  disconnectedCallback(): void {
    this.prefersDark.removeEventListener("change", this.requestUpdate);
    this.requestUpdate();
  }

  /** A style sheet belongs to one document, so a chat that moves to a pop-out window needs another. */
  adoptedCallback(): void {
    adoptStyles(this.shadowRoot as ShadowRoot);
  }

  attributeChangedCallback(name: string, _previous: string | null, value: string | null): void {
    // React 18 writes an array with commas. A user id has neither commas nor spaces.
    if (name === "ignored") this.ignored = wordsOf(value);
    this.requestUpdate();
  }

  /** Changes that are made together take effect together. So moving the element does not cost a connection. */
  private readonly requestUpdate = (): void => {
    if (this.isUpdateDue) return;
    this.isUpdateDue = true;
    queueMicrotask(() => {
      this.isUpdateDue = false;
      this.update();
    });
  };

  private update(): void {
    if (!this.isConnected) {
      this.closeView();
      this.siteEvents.set();
      this.releaseClient();
      return;
    }

    const locale = localeOf(languageOf(this));
    this.frame.classList.toggle("overlay", this.overlay);
    this.frame.classList.toggle("dark", this.isDark());
    const looksDifferent = this.updateSite();

    const { room } = this;
    const client = room ? this.currentClient() : undefined;
    if (this.ownsIgnored) client?.setIgnored(this.validIgnored());
    this.siteEvents.set(client, wordsOf(this.events));
    if (!room || !client) {
      this.closeView();
      this.frame.append(create("p", { class: "empty", part: "status" }, stringsFor(locale, this.strings).unavailable));
      if (!room) warn("the room attribute is not set");
      return;
    }

    const source = JSON.stringify([room, locale, this.strings, this.overlay]);
    if (this.shown?.client !== client || this.shown.source !== source) {
      this.closeView();
      this.shown = { view: this.openView(client, room, locale), client, source };
    }

    this.shown.view.video.set(this.video ? this.findVideo : undefined, this.playingDate);
    this.shown.view.update(looksDifferent);
  }

  private isDark(): boolean {
    const { theme } = this;
    if (theme === "light" || theme === "dark") return theme === "dark";
    if (theme) warnOnce(`theme must be "light" or "dark", not "${theme}"`);
    return this.overlay || this.prefersDark.matches;
  }

  /** Returns whether messages now look different. Frameworks pass equal objects on each render, so content counts. */
  private updateSite(): boolean {
    const { site, emotesUrl, renderMessage, links } = this;
    if (emotesUrl !== this.fetched.url) void this.loadEmotes(emotesUrl);

    const emotes = { ...this.fetched.emotes, ...this.emotes };
    const badges = { ...this.badges };
    const fade = this.validFade();
    const source = JSON.stringify([emotes, badges, links, fade]);
    const looksDifferent = source !== this.siteSource || renderMessage !== site.renderMessage;

    this.siteSource = source;
    site.signInUrl = this.signInUrl;
    if (looksDifferent) Object.assign(site, { emotes, badges, renderMessage, links, fade });
    return looksDifferent;
  }

  /** In milliseconds. */
  private validFade(): number | undefined {
    const seconds = Number(this.fade ?? 0);
    if (Number.isFinite(seconds) && seconds >= 0) return seconds * second || undefined;
    warnOnce(`fade must be a number of seconds, not "${this.fade}"`);
    return undefined;
  }

  /** A site with its own client may keep the list there, and leave the property unset. */
  private get ownsIgnored(): boolean {
    return !this.client || this.ignored !== undefined;
  }

  private validIgnored(): readonly string[] {
    // Frameworks pass an attribute in a template to the property of the same name.
    const given: unknown = this.ignored ?? [];
    if (typeof given === "string") return wordsOf(given);
    if (Array.isArray(given) && given.every((user) => typeof user === "string")) return given;
    warnOnce('ignored must be an array of user ids, such as ["42", "eve"]');
    return [];
  }

  private setIgnored(user: string, isIgnored: boolean): void {
    const client = this.shown?.client;
    if (!client) return;

    if (isIgnored) client.ignore(user);
    else client.unignore(user);

    const { ignored } = client;
    if (this.ownsIgnored) this.ignored = ignored;
    this.report("ignore", { user, isIgnored, ignored } satisfies IgnoreChange);
  }

  private report(type: string, detail: object): void {
    this.dispatchEvent(new CustomEvent(type, { bubbles: true, composed: true, detail }));
  }

  private async loadEmotes(url: string | undefined): Promise<void> {
    const fetched: typeof this.fetched = { url };
    this.fetched = fetched;
    if (!url) return;

    try {
      fetched.emotes = await fetchEmotes(url);
      this.requestUpdate();
    } catch (error) {
      warn(`cannot load emotes-url ${url}:`, error);
    }
  }

  private currentClient(): Client | undefined {
    const { tokenUrl } = this;
    const token = this.token ?? this.getAttribute("token") ?? undefined;
    const endpoint = this.endpoint?.trim() || BarrageChat.defaultEndpoint;
    const discover = this.discover?.trim();
    const source = JSON.stringify([endpoint, discover, typeof token === "function" || (token ?? tokenUrl)]);
    if (this.client || this.ownClient?.source !== source) this.releaseClient();
    if (this.client) return this.client;

    if (!endpoint && !discover) {
      warn('set the endpoint attribute to an edge\'s URL, such as "https://chat.example.com", or set the client property');
      return undefined;
    }

    const options = {
      endpoints: endpoint?.split(/\s+/),
      discover: discover?.split(/\s+/),
      token: typeof token === "string" ? token : this.getToken,
    };
    this.ownClient ??= { client: createClient(options), source };
    return this.ownClient.client;
  }

  /** Without a source of tokens, the viewer is a guest. */
  private readonly getToken = (request: TokenRequest): string | Promise<string> => {
    const { token, tokenUrl } = this;
    if (typeof token === "function") return token(request);
    return tokenUrl ? fetchToken(tokenUrl, request.signal) : "";
  };

  /** The client becomes idle when its room is left and its last message is sent. */
  private releaseClient(): void {
    const client = this.ownClient?.client;
    this.ownClient = undefined;
    if (!client) return;

    const closeIfDone = () => {
      const { phase, error } = client.state;
      if (phase === "idle" || (phase === "closed" && error?.code !== "closed")) queueMicrotask(() => client.close());
    };
    client.on("state", closeIfDone);
    closeIfDone();
  }

  private openView(client: Client, name: string, locale: string): View {
    const strings = stringsFor(locale, this.strings);
    const context: Context = {
      client,
      room: client.room(name, { shows: (message) => isShown(context, message) }),
      site: this.site,
      events: this.siteEvents,
      strings,
      locale,
      hold: new Hold(),
    };
    const draft = this.drafts.get(name) ?? new Draft(name);
    this.drafts.set(name, draft);

    const view = this.overlay ? overlayView(context) : chatView(context, draft);
    this.frame.append(...view.elements);
    return view;
  }

  private closeView(): void {
    this.shown?.view.close();
    this.shown = undefined;
    this.frame.replaceChildren();
  }

  private readonly findVideo = (): HTMLVideoElement | undefined => {
    // A chat in a pop-out window may have left its video in the first one.
    const byId = (id: string) => (this.getRootNode() as Partial<Document>).getElementById?.(id) ?? document.getElementById(id);
    const { video } = this;
    const element = typeof video === "string" ? byId(video) : video;
    if (!element?.isConnected) return undefined;

    // Players such as Video.js move the id to a container. `instanceof` would fail for another window's element.
    return element.localName === "video" ? (element as HTMLVideoElement) : (element.querySelector("video") ?? undefined);
  };
}

function wordsOf(text: string | null | undefined): string[] {
  return text?.match(/[^\s,]+/g) ?? [];
}

function languageOf(element: HTMLElement): string {
  return element.closest("[lang]")?.getAttribute("lang") || document.documentElement.lang || navigator.language;
}
