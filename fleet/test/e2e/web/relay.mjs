// A network between a browser and an edge that a test can break: one port number for TCP and UDP, as edges usually have.
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer } from "node:net";

const host = "127.0.0.1";

/** Listens on a port that is free for both protocols. */
async function listen() {
  for (;;) {
    const tcp = createServer().listen(0, host);
    await once(tcp, "listening");
    const udp = createSocket("udp4").bind(tcp.address().port, host);
    try {
      await once(udp, "listening");
      return { tcp, udp };
    } catch (error) {
      tcp.close();
      if (error.code !== "EADDRINUSE") throw error;
    }
  }
}

/**
 * Relays to these ports of this machine. While `passes.up` or `passes.down` is false, datagrams to or from the edge are dropped.
 * While `passes.tcp` is false, new TCP connections get no answer, so that WebTransport wins even on a slow machine.
 */
export async function relay(tcpPort, udpPort, passes) {
  const { tcp, udp } = await listen();
  const connections = new Set();
  const flows = new Map(); // a socket to the edge for each port of the browser

  tcp.on("connection", (browser) => {
    connections.add(browser.on("error", () => {}));
    if (!passes.tcp) return;
    const edge = connect(tcpPort, host).on("error", () => browser.destroy());
    connections.add(edge);
    browser.pipe(edge).pipe(browser);
  });
  udp.on("message", (datagram, { port }) => {
    if (!flows.has(port)) {
      const flow = createSocket("udp4").bind(0, host);
      flow.on("message", (reply) => passes.down && udp.send(reply, port, host));
      flows.set(port, flow);
    }
    if (passes.up) flows.get(port).send(datagram, udpPort, host);
  });

  return {
    host: `${host}:${tcp.address().port}`,
    passes,
    flows,
    close() {
      for (const connection of connections) connection.destroy();
      for (const socket of [tcp, udp, ...flows.values()]) socket.close();
    },
  };
}
