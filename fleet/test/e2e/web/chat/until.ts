import { setTimeout as sleep } from "node:timers/promises";

/** Long enough for a restart on a very busy machine. */
const timeout = Number(process.env.BARRAGE_CHAT_TIMEOUT_MS ?? 60_000);
const pollInterval = 30;

/** Repeats `probe` until it returns a truthy value without throwing. */
export async function until<T>(what: string, probe: () => T | Promise<T>): Promise<NonNullable<T>> {
  const deadline = Date.now() + timeout;
  let cause: unknown;

  while (Date.now() < deadline) {
    try {
      const result = await probe();
      if (result) return result;
    } catch (error) {
      cause = error;
    }
    await sleep(pollInterval);
  }
  throw new Error(`timed out waiting until ${what}`, { cause });
}
