import { describe, expect, test } from "vitest";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

describe.skipIf(browserPath === null)("the console's URL (skipped without Chromium or Chrome)", () => {
  test("a view follows a change that comes right after it has appeared", async () => {
    await using shown = await ShownNode.start();
    await using browsing = await Browsing.start();
    const page = await browsing.open(`${shown.url}/#/transactions`);
    await page.getByRole("heading", { name: "Transactions" }).waitFor();
    // The observer runs before the browser paints the list.
    await page.evaluate(`{
      const observer = new MutationObserver(() => {
        if (document.querySelector("h1")?.textContent !== "Topics") return;
        observer.disconnect();
        location.replace("#/topics?find=tea");
      });
      observer.observe(document.body, { childList: true, subtree: true });
      location.hash = "#/topics";
    }`);
    await expect.poll(() => page.getByLabel("Find a topic").inputValue()).toBe("tea");
    expect(browsing.problems).toEqual([]);
  });
});
