// Runs a bundle of app.ts in the REPL of Hermes, and serves its requests for sockets and timers.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

export function runInHermes(bundle: string, start: { room: string; endpoints: string }): Promise<void> {
  const program = `node_modules/hermes-engine-cli/${process.platform === "darwin" ? "osx" : "linux64"}-bin/hermes`;
  const hermes = spawn(program, ["-w"], { stdio: ["pipe", "pipe", "inherit"] });
  const sockets = new Map<number, WebSocket>();
  const callBack = (id: number, event = {}) =>
    hermes.stdin.write(`callBack(${id}, "${encodeURIComponent(JSON.stringify(event))}")\n`);

  return new Promise<void>((resolve, reject) => {
    const requests: Record<string, (id: number, ...args: any[]) => unknown> = {
      start: (id) => callBack(id, start),
      finish: (_, error) => (error ? reject(new Error(error)) : resolve()),
      timer: (id, ms) => setTimeout(callBack, ms, id).unref(),
      connect: (id, url, protocols) => sockets.set(id, new WebSocket(url, protocols)),
      listen: (id, socket, event) =>
        sockets.get(socket)?.addEventListener(event, ({ data, code, reason }) => callBack(id, { data, code, reason })),
      send: (_, socket, data) => sockets.get(socket)?.send(data),
      close: (_, socket) => sockets.get(socket)?.close(),
    };
    createInterface(hermes.stdout).on("line", (line) => {
      const output = line.replace(/^(>> )+/, "");
      if (output === "undefined") return;
      if (!output.startsWith("@")) return reject(new Error(`Hermes printed: ${output}`));
      const [name, id, ...args] = JSON.parse(decodeURIComponent(output.slice(1)));
      requests[name](id, ...args);
    });
    hermes.on("error", reject).on("exit", (code) => reject(new Error(`Hermes exited with ${code}`)));
    hermes.stdin.on("error", reject).write(`void (0, eval)(decodeURIComponent("${encodeURIComponent(bundle)}"))\n`);
  }).finally(() => hermes.kill());
}
