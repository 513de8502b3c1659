// Access to globals that a runtime may lack. Some mini programs hide `globalThis` itself, and provide the rest as local variables.

/** The global object, or an empty one where it is hidden. */
export const globals = (): Partial<typeof globalThis> => (typeof globalThis === "object" && globalThis) || {};

export const optionalConsole = (): Console | undefined => (typeof console === "undefined" ? undefined : console);

export const optionalWebSocket = (): typeof WebSocket | undefined => (typeof WebSocket === "undefined" ? undefined : WebSocket);
