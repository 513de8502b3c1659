import type { Client } from "@barrage-im/client";
import type { BarrageChat } from "@barrage-im/client/chat";
import { useRoom } from "@barrage-im/client/react";

export const useTexts = (client: Client): string[] => useRoom(client, "lobby").messages.map((message) => message.text);

// @ts-expect-error The types are there, and not `any`.
export const useNumber = (client: Client) => useRoom(client, 42);

export const chat: BarrageChat | null = document.querySelector("barrage-chat");
