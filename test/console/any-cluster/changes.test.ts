import type { Locator, Page } from "playwright-core";
import { expect, test, vi } from "vitest";
import { describeConsole, uniqueName } from "./served.test.kit.ts";

const DAY_MS = 86_400_000;

describeConsole("changing settings and writing records", (served) => {
  const press = (within: Page | Locator, name: string | RegExp): Promise<void> => within.getByRole("button", { name }).click();

  async function create(configs: Record<string, string> = {}, agesInDays: readonly number[] = [], name = uniqueName("t")): Promise<string> {
    await served.ottla.admin().createTopic({ name, partitions: 1, configs });
    await write(name, agesInDays);
    return name;
  }

  async function write(topic: string, agesInDays: readonly number[]): Promise<void> {
    await using producer = served.ottla.producer();
    for (const days of agesInDays) await producer.send(topic, { key: "k", value: "v", timestamp: Date.now() - days * DAY_MS });
  }

  async function recreate(topic: string): Promise<void> {
    await served.ottla.admin().deleteTopics([topic]);
    await create({}, [], topic);
  }

  async function settingOf(topic: string, name: string): Promise<string | null | undefined> {
    return (await served.ottla.admin().describeConfigs([{ topic }], { names: [name] }))[0]?.configs[0]?.value;
  }

  async function enterSetting(topic: string, name: string, text: string): Promise<Locator> {
    const page = await served.open(`topics/${topic}/settings`);
    await page.getByRole("button", { name: `Change ${name}`, exact: true }).click();
    await page.getByLabel("Value; empty for the default").fill(text);
    return page.getByRole("dialog");
  }

  async function recordsOf(topic: string): Promise<{ key: string | null; value: string | null; headers: unknown[] }[]> {
    await using consumer = served.ottla.consumer({ assign: [{ topic, partition: 0 }], offsetReset: "earliest", until: "end" });
    return await Array.fromAsync(consumer, ({ key, value, headers }) => ({
      key: key?.toString() ?? null,
      value: value?.toString() ?? null,
      headers: headers.map((header) => [header.key, header.value?.toString("latin1") ?? null]),
    }));
  }

  /** Writes dead letters of a group that is named like their topic to a new topic, and opens the first. */
  async function openDeadLetters(
    ...letters: { key?: string; value: string; headers?: [string, string | Uint8Array | null][] }[]
  ): Promise<{ page: Page; jobs: string; dead: string }> {
    const [jobs, dead] = [await create(), await create()];
    await served.ottla.admin().commitGroupOffsets(jobs, [{ topic: jobs, partition: 0, offset: 0 }]);
    await using producer = served.ottla.producer();
    for (const { headers = [], ...letter } of letters)
      await producer.send(dead, {
        ...letter,
        headers: [...headers, ["dead-letter.topic", jobs], ["dead-letter.group", jobs], ["dead-letter.error", "it failed"]],
      });
    return { page: await served.open(`topics/${dead}/records?record=0/0`), jobs, dead };
  }

  test.each([
    { name: "retention.ms", typed: "30d", stored: "2592000000" },
    { name: "retention.bytes", typed: "10GB", stored: "10000000000" },
  ])("$name takes $typed, and a change that deletes nothing needs no confirmation", async ({ name, typed, stored }) => {
    const topic = await create({}, [3, 0]);
    const dialog = await enterSetting(topic, name, typed);
    await press(dialog, "Change setting");
    await dialog.waitFor({ state: "detached" });
    await vi.waitFor(async () => expect(await settingOf(topic, name)).toBe(stored), 30_000);
  });

  test.each([
    { name: "retention.ms", own: "-1", typed: "7", says: "deletes all 3 records" },
    { name: "retention.bytes", own: "-1", typed: "7", says: "deletes all 3 records" },
    { name: "retention.ms", own: "-1", typed: "", says: "deletes up to 2 of the 3 records" },
    { name: "cleanup.policy", own: "delete", typed: "compact", says: "may delete all 3 records" },
  ])("changing $name from $own to '$typed' says that it $says, and asks", async ({ name, own, typed, says }) => {
    const topic = await create({ "retention.ms": "-1", [name]: own }, [9, 8, 0]);
    const dialog = await enterSetting(topic, name, typed);
    await dialog.getByText(says).waitFor();
    const button = dialog.getByRole("button", { name: /Change setting|Restore default/ });
    expect(await button.isDisabled()).toBe(true);
    await dialog.getByLabel("to confirm").fill(topic);
    await button.click();
    await vi.waitFor(async () => expect(await settingOf(topic, name)).toBe(typed || String(7 * DAY_MS)), 30_000);
  });

  test.each([
    { change: "the topic was recreated", says: "another one with its name", stays: 7 * DAY_MS, act: recreate },
    { change: "old records have arrived", says: "would now delete more", stays: 7 * DAY_MS, act: (topic: string) => write(topic, [5]) },
    {
      change: "somebody has changed it",
      says: "somebody has set retention.ms",
      stays: -1,
      act: (topic: string) => served.ottla.admin().alterConfigs([{ resource: { topic }, set: { "retention.ms": "-1" } }]),
    },
  ])("a setting is not changed if $change behind the dialog", async ({ says, stays, act }) => {
    const topic = await create();
    const dialog = await enterSetting(topic, "retention.ms", String(DAY_MS));
    await dialog.getByRole("button", { name: "Change setting" }).click({ trial: true });
    await act(topic);
    await press(dialog, "Change setting");
    await dialog.getByText(says).waitFor();
    expect(await settingOf(topic, "retention.ms")).toBe(String(stays));
  });

  test.each(["deleted", "recreated"])("a record is not written to a topic that was %s in another tab", async (fate) => {
    const topic = await create({ "cleanup.policy": "compact" }, [0]);
    const page = await served.open(`topics/${topic}/records`);
    await page.getByRole("button", { name: /^Save (these|all)/ }).click({ trial: true });
    await (fate === "deleted" ? served.ottla.admin().deleteTopics([topic]) : recreate(topic));
    await press(page, "Write a record");
    await page.getByRole("dialog").getByRole("textbox", { name: "Value" }).fill("late");
    await press(page, "Write record");
    await page.getByRole("dialog").getByText("This topic was deleted").waitFor();
    if (fate === "deleted") expect(await served.ottla.admin().listTopics()).not.toContain(topic);
    else expect(await recordsOf(topic)).toEqual([]);
  });

  test("after a reload a dead letter is marked as sent back, and the button for all never counts it", async () => {
    const { page, jobs } = await openDeadLetters({ value: "first" }, { value: "second" });
    await press(page, /^Send back to/);
    await press(page, "Write record");
    await page.getByText(`Sent back to group ${jobs}: 1`).waitFor();
    const answer = Promise.withResolvers<void>();
    await page.route("**/send-back", (route) => answer.promise.then(() => route.continue()));
    await page.reload();
    await page.getByText("failed to process this record").waitFor();
    expect(await page.getByRole("button", { name: /^Send \d/ }).count()).toBe(0);
    answer.resolve();
    await page.getByText("It has been sent back").waitFor();
    await press(page, "Send 1 dead letter back…");
    await press(page.getByRole("dialog"), "Send back");
    await page.getByText(`Sent back to group ${jobs}: 1`).waitFor();
    await vi.waitFor(
      async () => expect((await recordsOf(`ottla-sent-back.${jobs}.${jobs}`)).map(({ value }) => value)).toEqual(["first", "second"]),
      30_000,
    );
  });

  test("dead letters are not sent back to a deleted topic, or from one that was recreated", async () => {
    const { page, jobs, dead } = await openDeadLetters({ value: "first" });
    await press(page, "Send 1 dead letter back…");
    const dialog = page.getByRole("dialog");
    await served.ottla.admin().deleteTopics([jobs]);
    await press(dialog, "Send back");
    await dialog.getByText(`Their topic "${jobs}" does not exist`).waitFor();
    expect(await served.ottla.admin().listTopics()).not.toContain(jobs);
    await recreate(dead);
    await press(dialog, "Send back");
    await dialog.getByText("another one with its name").waitFor();
  });

  test.each([
    { what: "CSV with a BOM and mixed line ends", field: "Value", key: "", value: "\uFEFFid,state\r\n1,bad\r\n2, ok \n" },
    {
      what: "JSON with long numbers and its own layout",
      field: "Value",
      value: '{ "9":1.50,\r\n\t"1":12345678901234567890e0, "s":"bad"} ',
    },
    { what: "JSON in one line", field: "Value", value: '{"b": 1.0,  "a":12345678901234567890, "a":"bad\\u00e9"}' },
    { what: "a key of two lines, beside an empty value", field: "Key", key: "one\r\nbad", value: "" },
  ])("editing $what changes nothing else in the dead letter", async ({ field, key, value }) => {
    const headers: [string, string | Uint8Array | null][] = [
      ["bytes", Uint8Array.of(255, 0)],
      ["null", null],
      ["empty", ""],
      ["pad", " x "],
    ];
    const { page, jobs } = await openDeadLetters({ ...(key !== undefined && { key }), value, headers });
    await press(page, /^Send back to/);
    const box = page.getByRole("dialog").getByRole("textbox", { name: new RegExp(`^${field}`) });
    await box.evaluate((element: { value: string; focus(): void; setSelectionRange(from: number, to: number): void }) => {
      element.focus();
      element.setSelectionRange(element.value.indexOf("bad"), element.value.indexOf("bad") + 3);
    });
    await page.keyboard.type("good");
    await press(page, "Write record");
    await page.getByText(`Sent back to group ${jobs}: 1`).waitFor();
    const expected = {
      key: key?.replace("bad", "good") ?? null,
      value: value.replace("bad", "good"),
      headers: [
        ["bytes", "\u00FF\0"],
        ["null", null],
        ["empty", ""],
        ["pad", " x "],
        ["ottla-original-timestamp", expect.any(String)],
      ],
    };
    await vi.waitFor(async () => expect(await recordsOf(`ottla-sent-back.${jobs}.${jobs}`)).toEqual([expected]), 30_000);
  });
});
