// Asks several machines for something that any of them can provide.
import { nextRequestDelay } from "./times.js";

/** Tries the URLs in order: the next one as soon as a request has failed or is slow. Rejects when all have failed. */
export function firstSuccess<T>(urls: readonly string[], request: (url: string, index: number) => Promise<T>): Promise<T> {
  let started = 0;
  let failed = 0;

  return new Promise((resolve, reject) => {
    const startNext = async () => {
      const url = urls[started];
      if (!url) return;

      const timer = setTimeout(startNext, nextRequestDelay);
      try {
        resolve(await request(url, started++));
        started = urls.length;
      } catch (error) {
        if (++failed === urls.length) reject(error);
        startNext();
      }
      clearTimeout(timer);
    };
    startNext();
  });
}
