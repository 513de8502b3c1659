// Starts the system's Chromium or Firefox. Playwright cannot drive a stock Firefox, but Puppeteer can, with WebDriver BiDi.
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { type Browser, launch } from "puppeteer-core";
import { chromiumFlags, chromiumPath } from "../harness.mjs";

/** Without a GPU, an animated page takes a whole CPU. */
export async function launchBrowser(name: string, folder: string, { animated = false } = {}): Promise<Browser> {
  // The browsers' background requests end at this proxy. Loopback addresses bypass it.
  const deadEnd = createServer((socket) => socket.destroy()).unref();
  await once(deadEnd.listen(0, "127.0.0.1"), "listening");
  const { port } = deadEnd.address() as AddressInfo;

  const common = { userDataDir: `${folder}/profile`, timeout: 180_000, env: { ...process.env, HOME: folder } };
  if (name === "chromium") {
    const motion = animated ? [] : ["--force-prefers-reduced-motion"];
    const args = [...chromiumFlags, ...motion, `--proxy-server=127.0.0.1:${port}`];
    return launch({ ...common, executablePath: chromiumPath, args });
  }
  if (name !== "firefox") throw new Error(`unknown browser "${name}": use chromium or firefox`);

  const extraPrefsFirefox = {
    "network.proxy.type": 1,
    "network.proxy.http": "127.0.0.1",
    "network.proxy.http_port": port,
    "network.proxy.ssl": "127.0.0.1",
    "network.proxy.ssl_port": port,
    "network.proxy.failover_direct": false,
    "network.proxy.allow_bypass": false,
    "network.dns.disabled": true,
    "network.trr.mode": 5,
    "network.captive-portal-service.enabled": false,
    "network.connectivity-service.enabled": false,
    "dom.ipc.processPrelaunch.enabled": false,
    "ui.prefersReducedMotion": animated ? 0 : 1,
  };
  return launch({ ...common, browser: "firefox", executablePath: process.env.FIREFOX ?? "/usr/bin/firefox", extraPrefsFirefox });
}
