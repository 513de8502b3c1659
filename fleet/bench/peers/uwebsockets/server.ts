// The least that a chat server on uWebSockets can do: it joins rooms and passes messages on.
// It stores nothing, checks nothing and acknowledges nothing.

interface Socket {
  subscribe(room: string): void;
  send(text: string): void;
}

interface Server {
  upgrade(request: Request): boolean;
  publish(room: string, text: string): void;
}

// The parts of Bun that are used here. With these, the type checker needs no Bun.
declare const Bun: {
  env: Record<string, string>;
  stdin: Blob;
  file(path: string): Blob;
  serve(options: object): Server;
};
declare const process: { exit(): never };

const config: { Port: number; TLS: string } = JSON.parse(Bun.env.BARRAGE_PEER_CONFIG);

const server = Bun.serve({
  hostname: "127.0.0.1",
  port: config.Port,
  tls: config.TLS ? { cert: Bun.file(`${config.TLS}/tls.crt`), key: Bun.file(`${config.TLS}/tls.key`) } : undefined,
  fetch: (request: Request) => (server.upgrade(request) ? undefined : new Response(null, { status: 400 })),
  websocket: {
    idleTimeout: 0,
    backpressureLimit: 512 << 20, // never drop messages for a slow member
    message(socket: Socket, text: string) {
      const command: { room: string; text?: string } = JSON.parse(text);
      if (command.text === undefined) {
        socket.subscribe(command.room);
        socket.send('{"joined":true}');
      } else {
        server.publish(command.room, text);
      }
    },
  },
});

console.log("ready");
await Bun.stdin.text(); // ends when the program that started the server ends
process.exit();

export {};
