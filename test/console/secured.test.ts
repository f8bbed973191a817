import { AxeBuilder } from "@axe-core/playwright";
import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";
import { logIn, securings } from "./login.test.kit.ts";

const secured = securings["a login and ACLs"];

test.skipIf(browserPath === null)("in a secured cluster one logs in, sees what one may see, and logs out", async () => {
  await using shown = await ShownNode.start(secured);
  await using ottla = new Ottla({ bootstrap: shown.node.bootstrap, user: "admin", password: "secret" });
  await ottla.admin().createTopics([{ name: "orders" }, { name: "salaries" }]);
  await ottla.admin().createAcls([{ principal: "User:ann", operation: "read", resourceType: "topic", resource: "orders" }]);
  await using producer = ottla.producer();
  await producer.send("orders", { value: "an order" });
  await using browsing = await Browsing.start();
  const page = await browsing.open(`${shown.url}/#/topics`);

  await page.getByRole("heading", { name: "Log in" }).waitFor();
  expect(await page.getByText("orders").count()).toBe(0);
  const { violations } = await new AxeBuilder({ page }).setLegacyMode().analyze();
  expect(violations.map(({ id }) => id)).toEqual([]);
  await logIn(page, "ann", "pen");
  await page.getByRole("alert").waitFor();
  await logIn(page, "ann", "pencil");
  await page.getByRole("link", { name: "orders" }).click();
  await page.getByText("an order").waitFor();
  await page.getByRole("link", { name: "Topics" }).click();
  await page.getByRole("link", { name: "orders" }).waitFor();
  expect(await page.getByRole("link", { name: "salaries" }).count()).toBe(0);
  await page.goto(`${shown.url}/#/topics/salaries`);
  await page.getByRole("alert").waitFor();

  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByRole("heading", { name: "Log in" }).waitFor();
  await logIn(page, "admin", "secret");
  await page.getByRole("link", { name: "Access" }).click();
  await page.getByLabel("May the user").fill("ann");
  await page.getByLabel("called").fill("orders");
  await page.getByRole("button", { name: "Ask" }).click();
  await page.getByRole("status").getByText("Yes").waitFor();
  await page.getByLabel("called").fill("salaries");
  await page.getByRole("button", { name: "Ask" }).click();
  await page.getByRole("status").getByText("No").waitFor();
  await page.getByLabel("do this").selectOption("write");
  await page.getByLabel("with a").selectOption("transactional id");
  await page.getByLabel("called").fill("payments-1");
  await page.getByRole("button", { name: "Ask" }).click();
  await page.getByRole("status").getByText("ottla acl allow ann write transactional-id:payments-1").waitFor();
  expect(browsing.problems).toEqual([]);
});

test.skipIf(browserPath === null)("the browser's own dialog does not cover the form of a node that is not at localhost", async () => {
  await using shown = await ShownNode.start(secured);
  // To such a name browsers send no Sec-Fetch headers, unless the connection is encrypted.
  await using browsing = await Browsing.start(["--host-resolver-rules=MAP node.internal 127.0.0.1"]);
  const asked = browsing.context.waitForEvent("response", (response) => response.url().endsWith("/api/"));
  await browsing.open(shown.url.replace("127.0.0.1", "node.internal"));
  const response = await asked;
  expect(await response.request().headerValue("sec-fetch-mode")).toBeNull();
  expect([response.status(), await response.headerValue("www-authenticate")]).toEqual([401, null]);
});

test.skipIf(browserPath === null)("a user who may see no topics is told the permission, and not that there are none", async () => {
  await using shown = await ShownNode.start(secured);
  await using ottla = new Ottla({ bootstrap: shown.node.bootstrap, user: "admin", password: "secret" });
  await ottla.admin().createTopic({ name: "salaries" });
  await using browsing = await Browsing.start();
  const page = await browsing.open(`${shown.url}/#/topics`);
  await logIn(page, "ann", "pencil");
  expect(await page.locator(".empty").textContent()).toMatch(
    /^There are no topics that this user may see\..*allow ann describe 'topic:\*'/s,
  );
});
