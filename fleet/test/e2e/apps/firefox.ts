// The page of TestFirefox. An import map points at the edge's bundle, which also exports share.
import { share } from "@barrage-im/client";
import { chat } from "./chat";

const endpoints = document.body.dataset.edge;
await chat("firefox", { endpoints });
await chat("firefox-shared", { endpoints, WebSocket: share() });
await fetch("/result", { method: "POST", body: "passed" });
