// The cast of the scenarios.
import type { User } from "./server.js";

export const ada: User = { id: "ada", name: "Ada" };
export const bob: User = { id: "bob", name: "Bob", profile: { color: "#1e90ff", badges: ["subscriber"] }, tags: ["subscriber"] };
export const eve: User = { id: "eve", name: "Eve" };
export const mia: User = { id: "mia", name: "Mia", role: "moderator" };
export const visitor: User = { id: "visitor-7", role: "visitor" };
