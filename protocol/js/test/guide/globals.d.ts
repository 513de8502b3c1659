// What the guide's examples take from the application around them.
declare const client: import("@barrage-im/client").Client;
declare const room: import("@barrage-im/client").Room;
declare function render(messages: readonly import("@barrage-im/client").Entry[]): void;
declare function show(...what: unknown[]): void;
declare const input: HTMLInputElement;
declare const heart: HTMLElement;
declare const archive: {
  add(message: import("@barrage-im/client").Message): Promise<void>;
  remove(seq: number): Promise<void>;
  clear(): Promise<void>;
  removeAllOf(user: string): Promise<void>;
};
declare function offerRetry(key?: string): void;
declare function countdown(ms?: number): void;

declare module "hls.js" {
  export default class Hls {
    loadSource(url: string): void;
    attachMedia(media: HTMLMediaElement): void;
    get playingDate(): Date | null;
  }
}

declare module "react-native" {
  export const AppState: { addEventListener(type: "change", listener: (state: string) => void): { remove(): void } };
}
