import type { Client } from "@barrage-im/client";
import { useRoom } from "@barrage-im/client/react";

export const useTexts = (client: Client): string[] => useRoom(client, "lobby").messages.map((message) => message.text);

// @ts-expect-error The types are there, and not `any`.
export const useNumber = (client: Client) => useRoom(client, 42);
