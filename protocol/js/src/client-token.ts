// Lets the entry /danmaku use a client's token. The symbol is registered, because a page may load the entries as separate bundles.
export const clientToken: unique symbol = Symbol.for("barrage.token");

export interface HasToken {
  [clientToken]?: () => string;
}
