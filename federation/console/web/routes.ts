// Shows the page that the address names after its #.
import { auditPage } from "./audit.ts";
import { watchActivity } from "./cluster/activity.ts";
import { capacityPage } from "./cluster/capacity.ts";
import { drillsPage } from "./cluster/drill-records.ts";
import { heartbeatsPage } from "./cluster/heartbeats.ts";
import { machinesPage } from "./cluster/machines.ts";
import { overviewPage } from "./cluster/overview.ts";
import { placementsPage } from "./cluster/placements.ts";
import { versionsPage } from "./cluster/versions.ts";
import { roomPage } from "./room/page.ts";
import { roomsPage } from "./rooms.ts";
import { rulesPage } from "./rules.ts";
import { may, type Role } from "./session.ts";
import { closeDialogs } from "./ui/dialog.ts";
import { type Child, el, fill, update } from "./ui/dom.ts";
import { empty } from "./ui/parts.ts";
import { webhooksPage } from "./webhooks.ts";

interface Route {
  path: string;
  title: string;
  role: Role;
  page(life: AbortSignal, query: URLSearchParams): Child;
}

function decode(text: string) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // the API says what is wrong with the name
  }
}

/** Follows the address until signedIn ends. */
export function showPages(nav: HTMLElement, main: HTMLElement, signedIn: AbortSignal) {
  const activity = watchActivity(signedIn); // on all pages, so that the graphs have no gap afterwards
  const routes: Route[] = [
    { path: "", title: "Overview", role: "viewer", page: (life) => overviewPage(life, activity) },
    { path: "capacity", title: "Capacity", role: "viewer", page: (life) => capacityPage(life, activity) },
    { path: "drills", title: "Drills", role: "viewer", page: drillsPage },
    { path: "machines", title: "Machines", role: "viewer", page: (life) => machinesPage(life, activity) },
    { path: "versions", title: "Versions", role: "viewer", page: versionsPage },
    { path: "placements", title: "Placements", role: "viewer", page: placementsPage },
    { path: "rooms", title: "Rooms", role: "viewer", page: (life) => roomsPage(life, activity) },
    { path: "rules", title: "Rules", role: "viewer", page: rulesPage },
    { path: "heartbeats", title: "Heartbeats", role: "operator", page: heartbeatsPage },
    { path: "audit", title: "Audit log", role: "moderator", page: auditPage },
    { path: "webhooks", title: "Webhooks", role: "operator", page: webhooksPage },
  ];
  let current = new AbortController();

  function show() {
    current.abort();
    current = new AbortController();
    closeDialogs();

    // An address has the form #/PATH/NAME?QUERY, such as #/rooms/lobby or #/audit?user=eve.
    const [, path = "", name = "", query] = /^#?\/?([^/?]*)\/?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
    const route = routes.find((r) => r.path === path);
    const room = path === "rooms" && decode(name);
    const title = room || route?.title || "No such page";

    const link = (r: Route) => el("a", { href: `#/${r.path}`, "aria-current": r === route && "page" }, r.title);
    update(nav, routes.filter((r) => may(r.role)).map(link));
    document.title = `${title} · Barrage`;

    if (room) return fill(main, roomPage(current.signal, room));
    const heading = el("h1", {}, title);
    if (!route) fill(main, heading, empty("Choose a page above."));
    else if (!may(route.role)) fill(main, heading, empty(`This page needs the role ${route.role}.`));
    else fill(main, heading, route.page(current.signal, new URLSearchParams(query)));
  }

  function navigate() {
    show();
    scrollTo(0, 0);
    main.focus({ preventScroll: true });
  }
  addEventListener("hashchange", navigate, { signal: signedIn });
  signedIn.addEventListener("abort", () => current.abort());
  navigate();
}
