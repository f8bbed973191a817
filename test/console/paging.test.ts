import { Ottla } from "@ottla/client";
import { StandaloneConsole } from "@ottla/gateway";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

describe.skipIf(browserPath === null)("paging through records (skipped without Chromium or Chrome)", () => {
  let shown: ShownNode;
  let browsing: Browsing;
  let ottla: Ottla;

  beforeAll(async () => {
    shown = await ShownNode.start();
    ottla = new Ottla({ bootstrap: shown.node.bootstrap });
    browsing = await Browsing.start();
  });
  afterAll(async () => {
    await browsing[Symbol.asyncDispose]();
    await ottla.close();
    await shown[Symbol.asyncDispose]();
    expect(browsing.problems).toEqual([]);
  });

  /** Waits for a complete page that begins with this record. */
  async function pageFrom(page: Page, place: string): Promise<void> {
    await page.locator(".place").first().getByText(place, { exact: true }).waitFor();
    await page.locator("p[role=status][aria-busy=false]").waitFor();
  }

  test("a page says which records an open transaction hides", async () => {
    await ottla.producer({ transactionalId: "held" }).transaction(async (tx) => {
      await tx.send("held", { value: "within", partition: 0 });
      const page = await browsing.open(`${shown.url}/#/topics/held/records`);
      await page.getByRole("alert").getByText("held/0 from offset 0").waitFor();
      await page.close();
    });
  });

  test("pages lead both ways from any start, and each has a URL", async () => {
    await ottla.admin().createTopic({ name: "orders", partitions: 1 });
    await using producer = ottla.producer();
    await producer.sendAll(
      "orders",
      Array.from({ length: 700 }, (_, id) => ({ value: `order ${id}` })),
    );
    const page = await browsing.open(`${shown.url}/#/topics/orders`);
    await pageFrom(page, "0/699");
    await page.getByRole("button", { name: "Older" }).click();
    await pageFrom(page, "0/599");
    await page.getByLabel("From").selectOption("the beginning");
    await pageFrom(page, "0/0");
    await page.getByLabel(/offset or time \(UTC/).fill("150");
    await page.keyboard.press("Enter");
    await pageFrom(page, "0/150");
    await page.getByRole("button", { name: "Older" }).click();
    await pageFrom(page, "0/50");
    await page.locator(".records .row").first().click();
    await page.reload();
    await page.locator(".row[aria-expanded=true]", { hasText: "order 50" }).waitFor();
    await page.goBack();
    await pageFrom(page, "0/150");
    await page.goto(`${shown.url}/#/topics/orders/records?record=0/333`);
    await page.locator(".row[aria-expanded=true]", { hasText: "order 333" }).waitFor();
    await page.goto(`${shown.url}/#/topics/orders/records?record=0/900`);
    await page.getByText("There is no record 0/900").waitFor();
    await page.close();
  });

  test("on a phone the records get about half the screen, and the range is shown on request or when it is set", async () => {
    await ottla.admin().createTopic({ name: "calls", partitions: 1 });
    await using producer = ottla.producer();
    await producer.sendAll("calls", [{ value: "a" }, { value: "b" }]);
    const page = await browsing.open(`${shown.url}/#/topics/calls`);
    await page.setViewportSize({ width: 390, height: 844 });
    await pageFrom(page, "0/1");
    expect((await page.locator(".records .row").first().boundingBox())?.y).toBeLessThan(844 * 0.55);
    await page.getByRole("button", { name: "Range" }).click();
    await page.getByLabel("From").selectOption("the beginning");
    await pageFrom(page, "0/0");
    await page.reload();
    await page.getByLabel("From").waitFor();
    await page.close();
  });

  test("a long cursor stays out of the URLs of requests", async () => {
    await ottla.admin().createTopic({ name: "letters", partitions: 1 });
    await using producer = ottla.producer();
    await producer.sendAll("letters", [{ value: "a" }, { value: "b" }, { value: "c" }]);
    const page = await browsing.open(`${shown.url}/#/topics/letters`);
    await pageFrom(page, "0/2");
    // As long as the cursor of thousands of partitions.
    const urls: string[] = [];
    page.on("request", (request) => urls.push(request.url()));
    await page.goto(`${shown.url}/#/topics/letters/records?older=o0${".2".repeat(4000)}`);
    await pageFrom(page, "0/1");
    expect(urls.filter((url) => url.length > 4000)).toHaveLength(0);
    await page.close();
  });

  test("records show, with a notice, while the schema registry is down", async () => {
    await ottla.admin().createTopic({ name: "encoded", partitions: 1 });
    await using producer = ottla.producer();
    await producer.send("encoded", { value: Buffer.from([0, 0, 0, 0, 1, 0xff]) });
    await using served = await StandaloneConsole.open({
      kind: "ottla",
      name: "test",
      flags: { cluster: "", registry: "" },
      cluster: { bootstrap: shown.node.bootstrap },
      // Nothing at this path is a registry.
      registry: { url: `${shown.url}/healthz` },
      isReadOnly: true,
      port: 0,
      failed: (error) => browsing.problems.push(String(error)),
    });
    const page = await browsing.open(`${served.url}#/topics/encoded`);
    await page.getByText("Some records are shown and searched as bytes. Cannot read schema 1.").waitFor();
    await pageFrom(page, "0/0");
    await page.close();
  });
});
