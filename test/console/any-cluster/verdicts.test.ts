import { UnrecoverableError } from "@ottla/client";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { describeConsole, isKafka, uniqueName } from "./served.test.kit.ts";

const MINUTE_MS = 60_000;

/** The colour and the words of the page's verdict, such as "good: Caught up. …". */
function verdictOf(page: Page): Promise<string> {
  return page.locator(".verdict").evaluate((box) => `${box.classList[1]}: ${box.textContent}`);
}

/** Replaces the results of a method of `Admin` for this page. */
async function answer(page: Page, method: string, result: unknown): Promise<void> {
  await page.route(`**/api/admin/${method}`, (route) => route.fulfill({ json: { result } }));
}

describeConsole("the verdict of a group", (served) => {
  async function names(): Promise<{ group: string; topic: string }> {
    const [group, topic] = [uniqueName("billing"), uniqueName("orders")];
    await served.ottla.admin().createTopic({ name: topic, partitions: 1 });
    return { group, topic };
  }

  async function produce(topic: string, records: number, ageMs = 0): Promise<void> {
    await using producer = served.ottla.producer();
    const batch = Array.from({ length: records }, () => ({ value: "tea", timestamp: Date.now() - ageMs }));
    await producer.sendAll(topic, batch);
  }

  /** Starts a member that commits offset 1 and then hangs, until it is disposed. */
  async function hangingMember(group: string, topic: string): Promise<AsyncDisposable> {
    const consumer = served.ottla.consumer({ group, topics: [topic], offsetReset: "earliest" });
    const [arrived, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const eachRecord = async ({ offset }: { offset: number }): Promise<void> => {
      if (offset === 0) return;
      arrived.resolve();
      await released.promise;
    };
    const running = consumer.run({ eachRecord });
    await arrived.promise;
    await consumer.commit([{ topic, partition: 0, offset: 1 }]);
    return {
      async [Symbol.asyncDispose]() {
        released.resolve();
        await consumer.close();
        await running;
      },
    };
  }

  test("a consumer that stops while the page is open is missed at once", async () => {
    const { group, topic } = await names();
    await produce(topic, 3);
    const member = await hangingMember(group, topic);
    const page = await served.open(`groups/${group}`);
    await page.getByText(/^2 offsets of lag/).waitFor();
    await member[Symbol.asyncDispose]();
    await produce(topic, 5);
    await page.getByText(/^[5-7] offsets of lag/).waitFor();
    await page.getByText("Empty", { exact: true }).waitFor();
    expect(await verdictOf(page)).toMatch(/^bad: No members/);
  });

  test("a member that has not committed for 13 minutes is stuck as soon as the page opens, unless the cluster cannot tell", async () => {
    const { group, topic } = await names();
    await produce(topic, 3, 13 * MINUTE_MS);
    await using _ = await hangingMember(group, topic);
    const page = await served.browsing.context.newPage();
    // The page takes the time from the server, whatever the browser's clock says.
    await page.route("**/api/**", async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, headers: { ...response.headers(), date: new Date(Date.now() + 13 * MINUTE_MS).toUTCString() } });
    });
    await page.goto(`${served.url}#/groups/${group}`);
    expect(await verdictOf(page)).toMatch(isKafka ? /^unknown: Behind.* 13 min old.*unknown/ : /^bad: Stuck partition.* for 13 min/);
    await page.unrouteAll({ behavior: "ignoreErrors" });
  });

  test.skipIf(isKafka)("a group whose lag has begun to fall is catching up as soon as the page opens", async () => {
    const { group, topic } = await names();
    await produce(topic, 101, 5 * MINUTE_MS);
    await using _ = await hangingMember(group, topic);
    const page = await served.browsing.context.newPage();
    const points = [0, 40, 80, 120, 160, 200, 240].map((lag, at) => ({ lag, timeMs: Date.now() - (200 - 30 * at) * 1000 }));
    await answer(page, "groupLagHistory", [{ group, points }]);
    await answer(page, "groupHistory", []);
    await page.goto(`${served.url}#/groups/${group}`);
    expect(await verdictOf(page)).toMatch(/^good: Catching up.* from 240 to 100/);
    expect(await page.locator(".badge.growing").count()).toBe(0);
  });

  test.skipIf(isKafka)("jobs that fail for good are no success, and their dead letters are linked without a reload", async () => {
    const { group, topic } = await names();
    await produce(topic, 1);
    await using worker = served.ottla.consumer({ shareGroup: group, topics: [topic], offsetReset: "earliest" });
    const worked = Promise.withResolvers<void>();
    void worker.run({
      eachRecord({ offset }) {
        if (offset > 0) throw new UnrecoverableError("no address");
        worked.resolve();
      },
    });
    await worked.promise;
    const page = await served.open(`groups/${group}`);
    await page.getByText("Caught up").waitFor();
    await produce(topic, 3);
    await page.getByText(/^0 ready, 0 in progress, 0 delayed; at least 3 dead/).waitFor();
    expect(await verdictOf(page)).toMatch(/^bad: Dead jobs.*3 jobs/);
    await page.getByRole("link", { name: `ottla-dead-letters-${group}` }).waitFor();
  });

  test.skipIf(isKafka)("jobs that wait for a retry are failing, not merely delayed", async () => {
    const { group, topic } = await names();
    await produce(topic, 5, 6 * MINUTE_MS);
    await using worker = served.ottla.consumer({ shareGroup: group, topics: [topic], offsetReset: "earliest" });
    const tried = Promise.withResolvers<void>();
    void worker.run({
      retry: { attempts: 20, backoffMs: () => 10 * MINUTE_MS },
      eachRecord() {
        tried.resolve();
        throw new Error("the mail server is down");
      },
    });
    await tried.promise;
    const page = await served.open(`groups/${group}`);
    await page.getByText("0 ready, 0 in progress, 5 delayed").waitFor();
    expect(await verdictOf(page)).toMatch(/^bad: Failing.*5 jobs.* 6 min old/);
  });

  test("after the computer has slept, the verdict is unknown until there is new data", async () => {
    const { group, topic } = await names();
    await served.ottla.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
    const page = await served.browsing.context.newPage();
    await page.goto(`${served.url}#/groups/${group}`);
    await page.getByText("Caught up").waitFor();
    const online = Promise.withResolvers<void>();
    await page.route("**/api/admin/describeGroups", async (route) => {
      await online.promise;
      await route.continue();
    });
    // Sleep moves the wall clock on, but neither the monotonic clock nor the timers.
    await page.evaluate(() => {
      const { now } = Date;
      Date.now = () => now() + 3 * 3_600_000;
    });
    await page.getByText("The newest data is 3 h old.").waitFor();
    expect(await verdictOf(page)).toMatch(/^unknown: Unknown/);
    online.resolve();
    await page.getByText("Caught up").waitFor();
  });
});
