import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { describeConsole, uniqueName } from "./served.test.kit.ts";

describeConsole("the pages of the cluster, a broker and the topics", (served) => {
  async function openWithClock(route: string): Promise<Page> {
    const page = await served.browsing.context.newPage();
    await page.clock.install();
    await page.goto(`${served.url}#/${route}`);
    return page;
  }

  /** From now on no request is answered, as when the server is frozen. A minute passes. */
  async function freeze(page: Page): Promise<void> {
    await page.route("**/api/**", () => {});
    await expect
      .poll(
        async () => {
          await page.clock.fastForward(60_000);
          return await page.getByText("The newest data is").count();
        },
        { timeout: 120_000 },
      )
      .toBeGreaterThan(0);
  }

  async function firstBroker(): Promise<number | undefined> {
    return (await served.ottla.admin().describeCluster()).nodes.find(({ broker }) => broker)?.nodeId;
  }

  test.each(["overview", "broker"])("the %s shows no node as live once the server stops answering", async (view) => {
    const page = await openWithClock(view === "broker" ? `brokers/${await firstBroker()}` : "");
    await page.locator(".state.live").first().waitFor();
    await freeze(page);
    await page.locator(".stale .state.live").first().waitFor();
    expect(await page.locator(".good, .state.live:not(.stale *)").count()).toBe(0);
  });

  test("the list of topics says how old it is once the server stops answering", async () => {
    const name = uniqueName("frozen");
    await served.ottla.admin().createTopic({ name });
    const page = await openWithClock("topics");
    await page.getByLabel("Find a topic").fill(name);
    await page.getByRole("link", { name }).waitFor();
    await freeze(page);
    await page.locator(".stale").getByRole("link", { name }).waitFor();
  });

  test("during an outage of the controllers, a broker that does not answer is not shown as live", async () => {
    const nodeId = await firstBroker();
    const controllerOutage = { answering: [], notAnswering: [nodeId], explanation: "Most controllers are down.", nextSteps: [] };
    const result = { ...(await served.ottla.admin().describeHealth()), controllerOutage };
    const page = await served.browsing.context.newPage();
    await page.route("**/api/admin/describeHealth", (route) => route.fulfill({ json: { result } }));
    await page.goto(`${served.url}#/brokers/${nodeId}`);
    await page.getByText(/only the last known ones.*Most controllers are down/).waitFor();
    expect(await page.locator(".broker-facts .state").textContent()).toBe("not answering");
  });
});
