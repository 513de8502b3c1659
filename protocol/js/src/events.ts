// Events of a client or a room. Calls are made after the work at hand, so that one may leave, close or publish in them; one that
// throws is reported by the runtime, and keeps nothing from the others.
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
