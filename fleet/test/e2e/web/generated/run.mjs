// Generates types from the OpenAPI documents that a server serves, compiles client.ts against them, and runs it.
//
//   node run.mjs SERVER_API ADMIN_API
//
// TOKEN and ADMIN_TOKEN are their tokens.
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { cp, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { fileURLToPath, pathToFileURL } from "node:url";
import generate, { astToString } from "openapi-typescript";

const [server, admin] = process.argv.slice(2);
const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const dir = await mkdtemp(here("../node_modules/.generated-")); // where the packages are found
const receiver = createServer();
try {
  for (const [name, url] of Object.entries({ server, admin })) {
    await writeFile(join(dir, `${name}.ts`), astToString(await generate(new URL("/v1/openapi.json", url))));
  }
  await cp(here("client.ts"), join(dir, "client.ts"));
  await writeFile(join(dir, "package.json"), '{"type": "module"}');
  const options = ["--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext"];
  execFileSync(process.execPath, [here("../node_modules/typescript/bin/tsc"), ...options, "client.ts"], {
    cwd: dir,
    stdio: "inherit",
  });
  const client = await import(pathToFileURL(join(dir, "client.js")));

  await once(receiver.listen(0, "127.0.0.1"), "listening");
  const received = once(receiver, "request").then(([request, response]) => json(request).finally(() => response.end()));
  await client.callServerAPI(server, process.env.TOKEN);
  await client.callAdminAPI(admin, process.env.ADMIN_TOKEN, `http://127.0.0.1:${receiver.address().port}/`, received);
  console.log("2 passed, 0 failed");
} finally {
  receiver.close().closeAllConnections();
  await rm(dir, { recursive: true });
}
