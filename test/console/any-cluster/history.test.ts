import { expect, test } from "vitest";
import { describeConsole, isKafka, uniqueName } from "./served.test.kit.ts";

describeConsole("who changed what", (served) => {
  test("a topic's page shows the old and the new value, or says that Kafka keeps no history", async () => {
    const topic = uniqueName("history");
    await served.ottla.admin().createTopic({ name: topic, partitions: 1, configs: { "retention.ms": "86400000" } });
    await served.ottla.admin().alterConfigs([{ resource: { topic }, set: { "retention.ms": "3600000" } }]);
    for (const path of [`topics/${topic}/changes`, "changes"]) {
      const page = await served.open(path);
      const shown = isKafka ? page.getByRole("alert") : page.getByRole("row").filter({ hasText: topic }).first();
      expect(await shown.innerText()).toMatch(isKafka ? /Apache Kafka keeps none/ : /retention\.ms\s+86400000\s+3600000/);
    }
  });

  test.skipIf(isKafka)("a character that would reorder a row is shown as its escape", async () => {
    await served.ottla.admin().alterQuotas([{ user: `${uniqueName("ann")}\u202e`, limits: { producer_byte_rate: 1_000_000 } }]);
    const page = await served.open("changes");
    expect(await page.getByRole("row").filter({ hasText: "quota user=" }).first().innerText()).toContain("\\u202e");
  });
});
