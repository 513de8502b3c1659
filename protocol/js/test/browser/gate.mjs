// A server between the pages and an edge: it serves the pages, passes their WebSockets on, and can cut or hold them. Chrome's own
// switch for "offline" leaves open WebSockets alone.
import { readdir, readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { connect } from "node:net";

const dist = new URL("../../dist/", import.meta.url);

/** `pages` are the documents by path. */
export async function gate(edge, pages) {
  const { hostname, port } = new URL(edge);
  const links = new Set();
  // At once: a build in the meantime must not mix two versions.
  const modules = new Map();
  for (const file of await readdir(dist, { recursive: true }))
    if (file.endsWith(".js")) modules.set(`/dist/${file}`, await readFile(new URL(file, dist)));
  let open = true;

  const server = createServer((request, response) => {
    const { pathname } = new URL(request.url, "http://gate");
    const [type, body] = pages[pathname] ? ["text/html", pages[pathname]] : ["text/javascript", modules.get(pathname)];
    response.writeHead(body ? 200 : 404, { "content-type": type }).end(body);
  });
  server.on("upgrade", (request, client) => {
    if (!open) return client.destroy();
    const upstream = connect(Number(port), hostname);
    const lines = [`${request.method} ${request.url} HTTP/1.1`];
    for (let i = 0; i < request.rawHeaders.length; i += 2) lines.push(`${request.rawHeaders[i]}: ${request.rawHeaders[i + 1]}`);
    upstream.write(`${lines.join("\r\n")}\r\n\r\n`);
    const link = { client, upstream };
    links.add(link);
    client.pipe(upstream).pipe(client);
    for (const side of [client, upstream]) {
      side.on("error", () => {});
      side.on("close", () => {
        links.delete(link);
        client.destroy();
        upstream.destroy();
      });
    }
  });
  await new Promise((done) => server.listen(0, "127.0.0.1", done));

  return {
    url: `http://127.0.0.1:${server.address().port}`,
    /** How many connections there are to the edge. */
    get connections() {
      return links.size;
    },
    /** Breaks all connections and takes no new ones, until `up`. */
    down() {
      open = false;
      for (const { client } of links) client.destroy();
    },
    up() {
      open = true;
    },
    /** Nothing comes to the pages any more on the connections that there are, and nobody is told. With `both`, nothing goes either. */
    hold(both = false) {
      for (const { client, upstream } of links) {
        upstream.unpipe(client);
        upstream.resume();
        if (both) {
          client.unpipe(upstream);
          client.resume();
        }
      }
    },
    close() {
      for (const { client } of links) client.destroy();
      server.close();
      server.closeAllConnections();
    },
  };
}
