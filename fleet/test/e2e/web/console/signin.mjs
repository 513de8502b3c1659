// Signs in to the console at a real OpenID Connect provider. Its groups are nested, and only in userinfo.
//
//   node signin.mjs PROVIDER_ADDRESS PROVIDER_TLS_DIR CLIENT_SECRET TOKEN FEDERATION_URL...
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";
import { step } from "../harness.mjs";
import { balancer, button, dialog, go, listen, looksRight, MARKUP, open, panel, run, says } from "./kit.mjs";

const [address, tls, secret, token, ...offices] = process.argv.slice(2);
const GROUPS = { mia: ["staff", "mods"], vic: ["staff"], gus: ["guests", MARKUP] };

function identityProvider(redirect) {
  // The provider's own pages load a font from another host.
  const html = (body) => `<!doctype html><title>Provider</title><link rel="icon" href="data:,">${body}`;
  const provider = new Provider(`https://${address}`, {
    clients: [{ client_id: "console", client_secret: secret, redirect_uris: [redirect] }],
    pkce: { required: () => true },
    claims: { email: ["email", "email_verified"], profile: ["name"], groups: ["access"] },
    features: {
      devInteractions: { enabled: false },
      rpInitiatedLogout: {
        logoutSource(ctx, form) {
          ctx.body = html(`${form}<button form="op.logoutForm" name="logout" value="yes">Yes</button>`);
        },
        postLogoutSuccessSource(ctx) {
          ctx.body = html("Goodbye");
        },
      },
    },
    renderError(ctx, out) {
      ctx.body = out;
    },
    findAccount: (_, sub) => ({
      accountId: sub,
      claims: () => ({
        sub,
        email: `${sub}@example.com`,
        email_verified: true,
        name: `<u>${sub}</u>`,
        access: { groups: GROUPS[sub] },
      }),
    }),
    async loadExistingGrant({ oidc }) {
      const grant = new provider.Grant({ clientId: "console", accountId: oidc.session.accountId });
      grant.addOIDCScope(oidc.params.scope);
      await grant.save();
      return grant;
    },
  });
  const serve = provider.callback();
  return createServer({ cert: readFileSync(`${tls}/tls.crt`), key: readFileSync(`${tls}/tls.key`) }, async (req, res) => {
    if (!req.url.startsWith("/interaction/")) return serve(req, res);
    if (req.method === "GET")
      return res.setHeader("Content-Type", "text/html").end(html(`<form method="post"><input name="login"></form>`));
    const accountId = new URLSearchParams(await text(req)).get("login");
    await provider.interactionFinished(req, res, accountId ? { login: { accountId } } : { error: "access_denied" });
  });
}

const viaProvider = (page) => button(page, "Sign in with 127.0.0.1").click();
async function signIn(page, login) {
  await viaProvider(page);
  await page.locator("[name=login]").fill(login);
  await page.keyboard.press("Enter");
}

await run(async () => {
  const proxy = await balancer(...offices);
  const deepLink = `${proxy.url}#/rooms/live:1`;
  const page = await open(deepLink);

  await step("a provider that is down is named, and a token still works", async () => {
    await viaProvider(page);
    await says(page, "The identity provider cannot be reached");
    await looksRight(page, "sign-in");
    await page.getByLabel("Admin token").fill(token);
    await page.getByLabel("Admin token").press("Enter");
    await says(page, "need the role moderator");
    await page.evaluate(() => sessionStorage.clear());
    await page.reload();
    await listen(identityProvider(proxy.url), Number(address.split(":")[1]));
  });
  await step("a refusal of the provider is shown", async () => {
    await signIn(page, "");
    await says(page, "did not sign you in (access_denied)");
  });
  await step("a user without a role is told which groups were seen", async () => {
    await signIn(page, "gus");
    await says(page, `gus@example.com, but none of your groups has a role here: guests, ${MARKUP}`);
  });
  await step("a moderator arrives at the page that she asked for, and the audit log names her", async () => {
    await signIn(page, "mia");
    await says(page.getByRole("banner"), "<u>mia</u>");
    assert.equal(page.url(), deepLink);
    await button(page, "Ban a user").click();
    await page.getByLabel("User id").fill("eve");
    await page.keyboard.press("Enter");
    await says(panel(page, "Sanctions"), "By mia@example.com");
    await go(page, "Audit log");
    await says(page, "mia@example.com banned eve");
    await page.goBack();
  });
  await step("a session that ends during an edit is renewed, and the edit stays", async () => {
    await page.getByLabel("Blocked words").fill("half a thought");
    await page.evaluate(() => sessionStorage.setItem("barrage-admin-token", "session~over"));
    await says(dialog(page), "Your session has ended");
    await viaProvider(page);
    await dialog(page).waitFor({ state: "detached" });
    assert.equal(await page.getByLabel("Blocked words").inputValue(), "half a thought");
    await button(page, "Save").click();
    await says(page, "The settings are saved");
  });
  await step("after signing out, another user can sign in, and has another role", async () => {
    await button(page, "Sign out").click();
    assert.equal(await page.evaluate(() => sessionStorage.length), 0);
    await page.getByRole("link", { name: "Sign out of the identity provider too" }).click();
    await button(page, "Yes").click();
    await says(page, "Goodbye");
    await page.goto(deepLink);
    await signIn(page, "vic");
    await says(page, "need the role moderator");
  });
  await step("an answer that this tab has not asked for signs nobody in", async () => {
    await button(page, "Sign out").click();
    await page.goto(`${proxy.url}?code=abc&state=other`);
    await says(page, "This sign-in was not started in this tab");
  });
});
