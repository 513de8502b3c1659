// Takes the picture of the console's guide: the overview while a region is off the network. While "make run" is running:
//
//   npm --prefix fleet/test/e2e/web run console-picture SIGN-IN-LINK [URL]
import { launch } from "./harness.mjs";

const [link, url = "http://127.0.0.1:8080/"] = process.argv.slice(2);
if (!link) throw new Error("name the console's link, which the dev server has printed");

const browser = await launch();
try {
  const overview = await browser.newPage({ viewport: { width: 1280, height: 990 }, colorScheme: "light" });
  await overview.goto(link);
  await overview.waitForTimeout(60_000); // the graphs fill

  const demo = await browser.newPage({ reducedMotion: "reduce" });
  await demo.goto(url);
  await demo.getByRole("button", { name: "Take down eu" }).click();

  await overview.locator("[data-key=eu][data-service=unknown]").waitFor();
  await overview.waitForTimeout(6000); // the viewers and the leaders move
  await overview.screenshot({ path: "../../../../docs/guide/console.png" });
} finally {
  await browser.close();
}
