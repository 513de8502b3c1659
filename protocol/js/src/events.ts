// The event emitter for clients and rooms. Listeners run in microtasks, so they can safely leave, close or publish. If one
// throws, the runtime reports the error and the other listeners still run.
import type { Off } from "./types.js";

export interface Events<E> {
  on<K extends keyof E>(event: K, call: (value: E[K]) => void): Off;
  emit<K extends keyof E>(event: K, value: E[K]): void;
}

export const events = <E>(): Events<E> => {
  const listeners = new Set<(event: keyof E, value: any) => void>();
  return {
    on(event, call) {
      const listener = (name: keyof E, value: any) => {
        if (name === event) Promise.resolve().then(() => listeners.has(listener) && call(value));
      };
      listeners.add(listener);
      return () => {
        listeners.delete(listener);
      };
    },
    emit: (event, value) => listeners.forEach((listener) => listener(event, value)),
  };
};
