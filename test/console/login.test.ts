import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { run } from "../../packages/cli/src/program.ts";
import { browserPath } from "./browser.ts";
import { Browsing } from "./browsing.test.kit.ts";
import { runConsole } from "./console-command.test.kit.ts";
import { logIn, securings, startSecured } from "./login.test.kit.ts";

const withAcls = securings["a login and ACLs"];
const admitsAnonymous = securings["ACLs on a listener that admits ANONYMOUS"];

describe.skipIf(browserPath === null)("the console of a secured cluster (needs Chromium)", { timeout: 240_000 }, () => {
  let browsing: Browsing;
  beforeAll(async () => {
    browsing = await Browsing.start();
  }, 120_000);
  afterEach(async () => {
    for (const page of browsing.context.pages()) await page.close();
    expect(browsing.problems.splice(0)).toEqual([]);
  });
  afterAll(() => browsing[Symbol.asyncDispose]());

  test.each(Object.entries(securings))("with %s, a visitor logs in and arrives at the page that was asked for", async (_, settings) => {
    await using secured = await startSecured(settings);
    const page = await browsing.open(`${secured.url}/#/topics/orders`);
    await page.getByRole("heading", { name: "Log in" }).waitFor();
    expect(await page.getByRole("main").textContent()).not.toMatch(/ANONYMOUS|session|without logging in/);
    await logIn(page, "ann", "pen");
    expect(await page.getByRole("alert").textContent()).toBe("The user name or the password is wrong.");
    await logIn(page, "ann", "pencil");
    await page.getByText("one of the orders").waitFor();

    await secured.asAdmin.admin().setPasswords([{ name: "ann", password: "a new pencil" }]);
    await page.getByText("Your session has ended.").waitFor();
    expect(await page.getByText("one of the orders").count()).toBe(0);
    await page.reload();
    await page.getByText("Your session has ended.").waitFor();
    await logIn(page, "ann", "a new pencil");
    await page.getByText("one of the orders").waitFor();

    await page.getByRole("button", { name: "Log out" }).click();
    await page.getByRole("heading", { name: "Log in" }).waitFor();
    expect(await page.getByText("Your session has ended.").count()).toBe(0);
  });

  test.each([withAcls, admitsAnonymous])("what is typed into a dialog outlasts the session (%#)", async (settings) => {
    await using secured = await startSecured(settings);
    const page = await browsing.open(`${secured.url}/#/topics`);
    await logIn(page, "ann", "pencil");
    await page.getByRole("button", { name: "Create topic" }).click();
    const dialog = page.getByRole("dialog", { name: /^Create/ });
    await dialog.getByLabel("Name").fill("orders-eu");
    await secured.asAdmin.admin().setPasswords([{ name: "ann", password: "a new pencil" }]);
    await page.getByText("What you have typed is kept if you log in as ann.").waitFor();
    await page.keyboard.press("Escape");
    await logIn(page, "ann", "a new pencil");
    await page.getByRole("form", { name: "Log in" }).waitFor({ state: "detached" });
    await dialog.getByRole("button", { name: "Create topic" }).click();
    await dialog.waitFor({ state: "detached" });
    expect(await secured.asAdmin.admin().listTopics()).toContain("orders-eu");
  });

  test("a dialog that is confirmed before the page has noticed the end of the session says why it was refused", async () => {
    await using secured = await startSecured(withAcls);
    const page = await browsing.open(`${secured.url}/#/topics`);
    await logIn(page, "ann", "pencil");
    await page.getByRole("button", { name: "Create topic" }).click();
    const dialog = page.getByRole("dialog", { name: /^Create/ });
    await dialog.getByLabel("Name").fill("orders-eu");
    await page.route("**/api/", (route) => route.abort());
    await page.request.post(`${secured.url}/api/logout`, { data: {} });
    await dialog.getByRole("button", { name: "Create topic" }).click();
    expect(await dialog.getByRole("alert").textContent()).toBe("This was refused because your session had ended.");
  });

  test("a visitor may go on without a login to what is open to everybody, and log in from there", async () => {
    await using secured = await startSecured(admitsAnonymous, [
      { principal: "User:*", operation: "read", resourceType: "topic", resource: "orders" },
    ]);
    const page = await browsing.open(secured.url);
    await page.getByRole("button", { name: "Continue without logging in" }).click();
    await page.getByRole("region", { name: "Your topics" }).getByRole("link", { name: "orders" }).waitFor();
    expect(await page.getByRole("main").textContent()).not.toContain("ANONYMOUS");
    await page.getByRole("link", { name: "Groups", exact: true }).click();
    expect(await page.locator(".empty").textContent()).toBe("There are no groups that a visitor may see. Log in to see yours.");
    await page.getByRole("banner").getByRole("button", { name: "Log in" }).click();
    await logIn(page, "admin", "secret");
    await page.getByRole("row", { name: /^payroll/ }).waitFor();
    expect(await page.getByRole("note").count()).toBe(0);
  });

  test("a visitor who may see the whole cluster needs no login", async () => {
    await using secured = await startSecured({ ...admitsAnonymous, "super.users": "User:admin;User:ANONYMOUS" });
    const page = await browsing.open(secured.url);
    await page.getByText("Healthy").waitFor();
  });

  async function expectOnlyAnnsOwn(page: Page): Promise<void> {
    await page.getByRole("region", { name: "Your topics" }).getByRole("link", { name: "orders" }).waitFor();
    await page.getByRole("region", { name: "Your groups" }).getByRole("link", { name: "billing" }).waitFor();
    await page.getByText("1 topic, 2 partitions that you may see").waitFor();
    expect(await page.getByRole("main").innerText()).not.toMatch(/salaries|payroll|acl allow|Leaders|Replicas|Disk free/);
    expect(await page.locator(".good, .problem").count()).toBe(0);
    await page.getByRole("link", { name: "Broker 1" }).click();
    await page.getByText("Leads 2 of the 2 partitions that you may see").waitFor();
    expect(await page.getByRole("main").innerText()).not.toMatch(/acl allow/);
    for (const section of ["Topics", "Groups", "Programs", "Transactions"]) {
      await page.getByRole("banner").getByRole("link", { name: section }).click();
      await page.getByRole("note").getByText(`only the ${section.toLowerCase()} that you may see`).waitFor();
    }
    await page.getByRole("link", { name: "Access" }).click();
    await page.getByText("You may not see the ACLs").waitFor();
    expect(await page.getByRole("alert").count()).toBe(0);
  }

  test("a user with few rights sees that user's own topics and groups, and no count that silently leaves others out", async () => {
    await using secured = await startSecured(withAcls);
    const page = await browsing.open(secured.url);
    await logIn(page, "ann", "pencil");
    await expectOnlyAnnsOwn(page);
    await page.getByRole("link", { name: "Schemas" }).click();
    await page.getByRole("note").getByText("only the schemas of topics that you may see").waitFor();
    await page.getByRole("link", { name: "Programs" }).click();
    await page.getByText("There are no programs that this user may see").waitFor();
    await page.goto(`${secured.url}/#/topics/salaries`);
    await page.getByText('User:ann may not read topic "salaries"').waitFor();
    expect(await page.getByText("0 records").count()).toBe(0);
  });

  test("a group's green verdict says that it covers only the topics that the user may see", async () => {
    await using secured = await startSecured(withAcls);
    await secured.asAdmin.admin().commitGroupOffsets(
      "billing",
      [0, 1].map((partition) => ({ topic: "salaries", partition, offset: 0 })),
    );
    const page = await browsing.open(`${secured.url}/#/groups/billing`);
    await logIn(page, "ann", "pencil");
    await page.locator(".verdict.good", { hasText: "This covers only the topics that you may see" }).waitFor();

    const describeAs = async (user: string, password: string): Promise<string> => {
      let printed = "";
      const terminal = { interactive: false, write: async (text: unknown) => void (printed += String(text)), error: () => {} };
      const args = ["group", "describe", "billing", "-b", secured.bootstrap, "--user", user];
      expect(await run(args, { terminal, env: { OTTLA_PASSWORD: password }, signal: new AbortController().signal })).toBe(0);
      return printed;
    };
    expect(await describeAs("ann", "pencil")).toMatch(/^Caught up\. .* This covers only the topics that you may see/m);
    expect(await describeAs("admin", "secret")).not.toMatch(/Caught up|you may see/);
  });

  test("a broker's settings name the permission that the user lacks", async () => {
    await using secured = await startSecured(withAcls);
    const page = await browsing.open(`${secured.url}/#/brokers/1/settings`);
    await logIn(page, "ann", "pencil");
    await page.getByText("You may not see the settings of brokers. That needs the permission DescribeConfigs on the cluster.").waitFor();
    expect(await page.getByRole("alert").count()).toBe(0);
  });

  test.each(["gRPC", "Kafka's protocol"])("so does such a user of ottla console, over %s", async (protocol) => {
    await using secured = await startSecured({ ...withAcls, listeners: "SASL_PLAINTEXT://127.0.0.1:0" });
    const address = protocol === "gRPC" ? secured.bootstrap : secured.kafkaBootstrap;
    await using served = await runConsole(["-b", address, "--user", "ann"], { OTTLA_PASSWORD: "pencil" });
    await expectOnlyAnnsOwn(await browsing.open(served.url));
  });

  test("a user who may see every topic but one is not told that the cluster is healthy", async () => {
    await using secured = await startSecured(withAcls, [
      { principal: "User:ann", operation: "all", resourceType: "cluster", resource: "kafka-cluster" },
      { principal: "User:ann", operation: "describe", resourceType: "topic", resource: "*" },
      { principal: "User:ann", operation: "all", resourceType: "topic", resource: "salaries", deny: true },
    ]);
    const page = await browsing.open(secured.url);
    await logIn(page, "ann", "pencil");
    await page.getByText("1 topic, 2 partitions that you may see").waitFor();
    await page.getByRole("columnheader", { name: "Disk free" }).waitFor();
    expect(await page.getByRole("main").textContent()).not.toMatch(/Healthy|salaries/);
    await page.getByRole("note").getByText("counts only the partitions of topics that you may see").waitFor();
  });
});
