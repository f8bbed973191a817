import { expect, test } from "vitest";
import { describeConsole, isKafka, uniqueName } from "./served.test.kit.ts";

describeConsole("who uses a topic", (served) => {
  test("the topic's page and the dialog that deletes it name its clients, the console among them", async () => {
    const [topic, group] = [uniqueName("clients"), uniqueName("billing")];
    const admin = served.ottla.admin();
    await admin.createTopic({ name: topic, partitions: 1 });
    await using producer = served.ottla.producer();
    await producer.send(topic, { value: "first order" });
    await using consumer = served.ottla.consumer({ group, topics: [topic], offsetReset: "earliest" });
    await new Promise((resolve) => void consumer.run({ eachRecord: async (record) => resolve(record) }));

    const page = await served.open(`topics/${topic}/records`);
    await page.getByText("first order").waitFor();
    await page.getByRole("link", { name: "Clients" }).click();
    const table = page.getByRole("table");
    await table.getByRole("link", { name: group }).waitFor();
    await page.getByText(isKafka ? "Writers, and readers without a group, are unknown" : "not seen since").waitFor();
    expect((await table.getByRole("cell", { name: /^(reader|writer)$/ }).allTextContents()).sort()).toEqual(
      isKafka ? ["reader"] : ["reader", "reader", "writer"],
    );

    await page.getByRole("link", { name: "Settings" }).click();
    await page.getByRole("button", { name: "Delete topic…" }).click();
    expect(
      await page
        .getByRole("dialog")
        .getByRole("listitem")
        .filter({ hasText: `group ${group}` })
        .textContent(),
    ).toContain("reader");
  });
});
