import { writeFileSync } from "node:fs";
import { listFile, offered } from "./released.mjs";

writeFileSync(listFile, `${(await offered()).join("\n")}\n`);
