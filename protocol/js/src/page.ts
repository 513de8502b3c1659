// The page lifecycle: visible or hidden, frozen, in the back/forward cache, offline.
import { globals } from "./globals.js";
import type { Off } from "./types.js";

/** The client's lifecycle callbacks. Each may be called twice, and in any order. */
export interface PageClient {
  /** Checks the connection now, and undoes `suspend`. */
  wake(): void;
  background(hidden: boolean): void;
  /** The page is about to stop running: closes the connection but keeps all other state. */
  suspend(): void;
  /** The device reports that it is offline. */
  offline(): void;
}

/**
 * Forwards page lifecycle events to the client. Call it during the script's initial run, because service workers accept no
 * listeners later. Workers have network events but no page events; Node and React Native have neither.
 */
export const watchPage = ({ wake, background, suspend, offline }: PageClient): Off => {
  const calls: Record<string, (event: any) => void> = {
    online: wake,
    offline,
    visibilitychange() {
      background(document.hidden);
      if (!document.hidden) wake();
    },
    // An open connection keeps a page out of the back/forward cache, and a frozen page could not answer heartbeats.
    pagehide: suspend,
    freeze: suspend,
    resume: wake,
    pageshow: (event) => event.persisted && wake(), // ignore the initial page load
  };

  // Document events pass through the window in the capture phase.
  const listen = (how: "addEventListener" | "removeEventListener") => {
    for (const name in calls) globals()[how]?.(name, calls[name]!, { capture: true });
  };

  listen("addEventListener");
  if (globals().document?.hidden) background(true);
  return () => listen("removeEventListener");
};
