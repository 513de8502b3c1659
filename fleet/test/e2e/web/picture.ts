// Takes the README's picture: the demo's page after a drill. While "make run" is running:
//
//   npm --prefix fleet/test/e2e/web run picture [URL]
import { launch } from "./harness.mjs";

const url = process.argv[2] ?? "http://127.0.0.1:8080/";

const browser = await launch();
try {
  const page = await browser.newPage({ viewport: { width: 1280, height: 720 }, colorScheme: "dark" });
  await page.goto(url);

  await page.getByRole("button", { name: "Take down eu" }).click();
  await page.locator("[data-region].down").waitFor();
  await page.locator("#demo-status.result").waitFor({ timeout: 120_000 });

  await page.getByRole("button", { name: "br0cc0li" }).click();
  await page.waitForTimeout(4000); // the message flies into view
  await page.screenshot({ path: "../../../../docs/guide/dev.png" });
} finally {
  await browser.close();
}
