import { writeFileSync } from "node:fs";
import { chatList, npmList } from "./released.mjs";

for (const { file, offered } of [npmList, chatList]) writeFileSync(file, `${(await offered()).join("\n")}\n`);
