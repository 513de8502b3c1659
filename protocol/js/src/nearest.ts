// Finds the nearest of the regions that discovery offers, by timing requests to each.
import { now } from "./clock.js";
import { maxProbeTime, probeSetupTime } from "./times.js";

export interface RegionChoice {
  /** Responds with 200 while the region accepts clients. */
  probe: string;
  endpoints: string[];
}

/** A new connection and two requests take this many round trips. */
const roundTripsPerProbe = 4;

/** Times the second request, because the page may already have a connection to one region, but not to the others. */
async function roundTrip(url: string, signal?: AbortSignal): Promise<number> {
  let duration = 0;
  // After the last request, the server closes the connection.
  for (const query of ["", "?last"]) {
    const start = now();
    const response = await fetch(url + query, { signal });
    await response.text(); // frees the connection
    if (!response.ok) throw new Error(`${url} accepts no clients`);
    duration = now() - start;
  }
  return duration;
}

/** Returns the endpoints of the nearest region that accepts clients, or none if no region responds in time. */
export async function nearest(regions: readonly RegionChoice[]): Promise<string[]> {
  const start = now();
  const probes = typeof AbortController === "function" ? new AbortController() : undefined;
  const timers: ReturnType<typeof setTimeout>[] = [];
  let best = { duration: Infinity, endpoints: [] as string[] };

  await new Promise((finish) => {
    const finishAfter = (time: number) => timers.push(setTimeout(finish, start + time - now()));
    finishAfter(maxProbeTime);

    const measure = async ({ probe, endpoints }: RegionChoice) => {
      const duration = await roundTrip(probe, probes?.signal);
      if (duration < best.duration) best = { duration, endpoints };
      // A nearer region would have finished by then, so do not wait for far or dead ones.
      finishAfter(probeSetupTime + roundTripsPerProbe * duration);
    };
    Promise.all(regions.map((region) => measure(region).catch(() => {}))).then(finish);
  });

  probes?.abort();
  for (const timer of timers) clearTimeout(timer);
  return best.endpoints;
}
