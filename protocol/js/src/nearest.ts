// Finds the nearest of the regions that discovery offers, by timing requests to each.
import { maxProbeRepeats } from "./bounds.js";
import { now } from "./clock.js";
import { firstSuccess } from "./first-success.js";
import { globals } from "./globals.js";
import { maxProbeWait, minProbeGain, probeSetupTime, probeTimeout } from "./times.js";

export interface RegionChoice {
  name: string;
  endpoints: string[];
  /** For each endpoint, a URL that responds with 200 while it accepts clients. */
  probes: string[];
}

/** A new connection and two requests take this many round trips. */
const roundTripsToCompare = 4;

/**
 * Calls `found` for each region that is nearer than all before it, with the endpoint that has responded first in the list. Resolves
 * when a client should wait no longer. On a slow link or device, that is before the last call.
 */
export function findNearest(
  regions: readonly RegionChoice[],
  closed: AbortSignal | undefined,
  found: (endpoints: string[], region: string) => void,
): Promise<void> {
  const start = now();
  let timeToBeat = Infinity;
  let failedRegions = 0;

  return new Promise((finish) => {
    const finishAfter = (time: number) => setTimeout(finish, Math.max(0, start + time - now()));
    finishAfter(maxProbeWait);

    for (const { name, endpoints, probes } of regions) {
      const measure = async (index: number, query = "") => {
        const sentAt = now();
        const signal = closed && (globals().AbortSignal?.any?.([closed, AbortSignal.timeout(probeTimeout)]) ?? closed);
        const response = await fetch(probes[index] + query, { signal });
        await response.text(); // frees the connection
        if (!response.ok) throw response;

        const duration = now() - sentAt;
        if (duration < timeToBeat) {
          timeToBeat = duration - minProbeGain;
          found([endpoints[index] as string, ...endpoints], name);
          // A nearer region would have shown by then, so do not wait for far or dead ones.
          finishAfter(Math.min(probeSetupTime + roundTripsToCompare * duration, maxProbeWait));
        }
        return duration;
      };

      // A new connection and a busy CPU only add time, so repeat the request until another one confirms the fastest.
      const confirm = async (index: number, fastest: number) => {
        for (let i = 0; i < maxProbeRepeats; i++) {
          const duration = await measure(index);
          if (Math.abs(duration - fastest) < minProbeGain) break;
          fastest = Math.min(duration, fastest);
        }
        await measure(index, "?last"); // the server closes the connection
      };

      firstSuccess(probes, async (_, index) => {
        confirm(index, await measure(index)).catch(() => {});
      }).catch(() => ++failedRegions === regions.length && finish());
    }
  });
}
