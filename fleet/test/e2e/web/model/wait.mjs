// Waiting for a condition, and failing with what is still wrong.
import { setTimeout as delay } from "node:timers/promises";

/** The bound of every wait, in milliseconds. The slowest promise is that a lost room tries again within 15 s. */
export const patience = 1000 * Number(process.env.BARRAGE_PATIENCE || 50);

/** How much the server's wall clock may differ from that of this process, in milliseconds. */
export const clockSlack = 100;

/** The longest pause between two looks, in milliseconds. */
const maxPause = 200;

/** The product has broken a promise. The text before the first colon names the promise. */
export class Fault extends Error {}

/** Waits until `wrong` returns nothing, or throws what it returned last. Only the pauses count, so a stall uses up no patience. */
export async function until(wrong) {
  for (let waited = 0, pause = 10; ; waited += pause, pause = Math.min(2 * pause, maxPause)) {
    const difference = await wrong();
    if (!difference) return;
    if (waited > patience) throw new Fault(difference);
    await delay(pause);
  }
}

/** Resolves to what a call of the SDK resolves to, or to { refused: CODE }, like a call over HTTP. */
export function answerOf(promise) {
  let answer;
  const answered = promise.then(
    (value) => (answer = value),
    (error) => (answer = { refused: error.code ?? error.stack, message: error.message, rule: error.rule, item: error.item }),
  );
  return Promise.race([answered, until(() => !answer && "no answer: a call of the SDK does not end")]);
}
