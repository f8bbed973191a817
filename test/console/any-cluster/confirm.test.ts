// Each dialog is confirmed after the thing that it shows has changed behind it.
import { Kafka, logLevel } from "kafkajs";
import type { Locator } from "playwright-core";
import { expect, test } from "vitest";
import { describeConsole, isKafka, uniqueName } from "./served.test.kit.ts";

describeConsole("what is confirmed is what happens", (served) => {
  const admin = () => served.ottla.admin();

  async function write(topic: string, count: number): Promise<void> {
    await using producer = served.ottla.producer();
    await producer.sendAll(
      topic,
      Array.from({ length: count }, () => ({ value: "x", partition: 0 })),
    );
  }

  async function newTopic(records: number, name = uniqueName("confirm")): Promise<string> {
    await admin().createTopic({ name, partitions: 1 });
    await write(name, records);
    return name;
  }

  async function createAgain(topic: string, records: number): Promise<void> {
    await admin().deleteTopics([topic]);
    await newTopic(records, topic);
  }

  /** A group that has committed offset 1 of 3. */
  async function newGroup(): Promise<{ group: string; topic: string }> {
    const [group, topic] = [uniqueName("confirm"), await newTopic(3)];
    await commit(group, topic, 1);
    return { group, topic };
  }

  const commit = (group: string, topic: string, offset: number) => admin().commitGroupOffsets(group, [{ topic, partition: 0, offset }]);
  const committed = async (group: string) => (await admin().fetchGroupOffsets(group))[0]?.offset;
  const offsetAt = async (topic: string, at: "earliest" | "latest") =>
    (await admin().listOffsets([{ topic, partition: 0, at }]))[0]?.offset;

  async function openDialog(route: string, button: string): Promise<Locator> {
    const page = await served.open(route);
    await page.getByRole("button", { name: button }).click();
    return page.getByRole("dialog");
  }

  async function confirm(dialog: Locator, action: string, name?: string): Promise<void> {
    if (name !== undefined) await dialog.getByRole("textbox").fill(name);
    await dialog.getByRole("button", { name: action }).click();
  }

  /** The text of the dialog's error; null if the dialog has closed instead. */
  async function refusalOf(dialog: Locator): Promise<string | null> {
    const alert = dialog.getByRole("alert").last();
    await alert.or(dialog.page().locator("body:not(:has(dialog))")).waitFor();
    return (await alert.count()) === 0 ? null : await alert.textContent();
  }

  async function previewReset(group: string, preview: string): Promise<Locator> {
    const dialog = await openDialog(`groups/${group}`, "Reset offsets…");
    await dialog.getByLabel("Reset to").selectOption("end");
    await dialog.getByRole("button", { name: "Show what would change" }).click();
    await dialog.getByText(preview).waitFor();
    return dialog;
  }

  /** Begins a transaction with one record, and returns the function that commits it. */
  type Begin = (topic: string) => Promise<() => Promise<unknown>>;

  const producers: Record<string, (transactionalId: string, resources: AsyncDisposableStack) => Promise<Begin>> = {
    async v1(transactionalId, resources) {
      const { nodes } = await admin().describeCluster();
      const brokers = isKafka
        ? [served.bootstrap]
        : nodes
            .flatMap(({ endpoints }) => endpoints.filter(({ listener }) => listener === "PLAINTEXT"))
            .map(({ host, port }) => `${host}:${port}`);
      const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer({ transactionalId });
      resources.defer(() => producer.disconnect());
      await producer.connect();
      return async (topic) => {
        const transaction = await producer.transaction();
        await transaction.send({ topic, messages: [{ value: "x" }] });
        return () => transaction.commit();
      };
    },
    async v2(transactionalId, resources) {
      const producer = resources.use(served.ottla.producer({ transactionalId }));
      return async (topic) => {
        const [sent, mayCommit] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()];
        resources.defer(mayCommit.resolve);
        const ended = producer.transaction(async (transaction) => {
          sent.resolve(await transaction.send(topic, { value: "x" }));
          await mayCommit.promise;
        });
        await Promise.race([sent.promise, ended]);
        return () => {
          mayCommit.resolve();
          return ended;
        };
      };
    },
  };

  test.each(Object.entries(producers))("with transactions %s, only the transaction that was shown is aborted", async (_, start) => {
    await using resources = new AsyncDisposableStack();
    const [id, first, second] = [uniqueName("confirm"), await newTopic(1), await newTopic(1)];
    const begin = await start(id, resources);
    const commitFirst = await begin(first);
    const page = await served.open("transactions");
    const [row, dialog] = [page.getByRole("row", { name: id }), page.getByRole("dialog")];
    await row.getByRole("button", { name: "Abort…" }).click();
    await commitFirst();
    const commitSecond = await begin(second);
    await confirm(dialog, "Abort transaction", id);
    expect(await refusalOf(dialog)).toMatch(/^That transaction has ended/);
    expect(await admin().describeTransactions([id])).toMatchObject([{ state: "ongoing" }]);

    await dialog.getByRole("button", { name: "Cancel" }).click();
    await row.getByText(`${second}, partition 0`).waitFor();
    await row.getByRole("button", { name: "Abort…" }).click();
    await confirm(dialog, "Abort transaction", id);
    expect(await refusalOf(dialog)).toBeNull();
    await expect(commitSecond()).rejects.toThrow();
    await expect.poll(() => admin().describeTransactions([id]), { timeout: 60_000 }).toMatchObject([{ state: "aborted" }]);
  });

  test("a reset to the end skips only the records of its preview", async () => {
    const { group, topic } = await newGroup();
    const dialog = await previewReset(group, "would skip 2 offsets");
    await write(topic, 5);
    await confirm(dialog, "Reset offsets");
    expect([await refusalOf(dialog), await committed(group)]).toEqual([null, 3]);
  });

  // The console cannot reset a share group of Kafka.
  test.skipIf(isKafka)("a reset of a share group skips only the jobs of its preview", async () => {
    const [group, topic] = [uniqueName("confirm"), await newTopic(1)];
    const stop = new AbortController();
    const worker = served.ottla.consumer({ shareGroup: group, topics: [topic] });
    await worker.run({ signal: stop.signal, eachRecord: () => stop.abort() });
    await worker.close();
    await write(topic, 2);
    const dialog = await previewReset(group, "would drop 2 unfinished jobs");
    await write(topic, 5);
    await confirm(dialog, "Reset offsets");
    expect(await refusalOf(dialog)).toBeNull();
    expect(await admin().shareProgress(group)).toMatchObject([{ start: 3, left: 5 }]);
  });

  test("a reset is refused if the group has moved, and can be confirmed with its new preview", async () => {
    const { group, topic } = await newGroup();
    const dialog = await previewReset(group, "would skip 2 offsets");
    await commit(group, topic, 0);
    await confirm(dialog, "Reset offsets");
    expect([await refusalOf(dialog), await committed(group)]).toEqual([expect.stringContaining("has changed from 1 to 0"), 0]);
    await dialog.getByText("would skip 3 offsets").waitFor();
    await confirm(dialog, "Reset offsets");
    expect([await refusalOf(dialog), await committed(group)]).toEqual([null, 3]);
  });

  test("a reset that is cancelled while its request hangs says that it may still be applied, and then that it was", async () => {
    const { group } = await newGroup();
    const dialog = await previewReset(group, "would skip 2 offsets");
    const page = dialog.page();
    const mayPass = Promise.withResolvers<void>();
    await page.route(/admin\/(applyGroupReset|resetGroupOffsets)/, (route) => mayPass.promise.then(() => route.continue()));
    await confirm(dialog, "Reset offsets");
    await dialog.getByRole("button", { name: "Cancel" }).click();
    await page.getByRole("banner").getByRole("link", { name: "Topics" }).click();
    await page.getByRole("alert").getByText("may still be applied").waitFor();
    mayPass.resolve();
    await page.getByRole("alert").getByText("was applied").waitFor();
    expect(await committed(group)).toBe(3);
  });

  test("a request that gets no answer in time may have been applied", async () => {
    const topic = await newTopic(1);
    const dialog = await openDialog(`topics/${topic}/partitions`, "Add partitions…");
    const page = dialog.page();
    await page.clock.install();
    const sent = Promise.withResolvers<unknown>();
    await page.route("**/admin/createPartitions", sent.resolve);
    await confirm(dialog, "Add partitions");
    await sent.promise;
    await page.clock.fastForward(60_000);
    expect(await refusalOf(dialog)).toMatch(/has not answered .* may have been applied/);
  });

  test("a group that has been used since the dialog was opened is deleted only after a second confirmation", async () => {
    const { group, topic } = await newGroup();
    const dialog = await openDialog(`groups/${group}`, "Delete group…");
    await dialog.getByText("The members have to be stopped first").waitFor();
    await commit(group, topic, 2);
    await confirm(dialog, "Delete group", group);
    expect([await refusalOf(dialog), await committed(group)]).toEqual([expect.stringContaining("offsets have changed"), 2]);
    await confirm(dialog, "Delete group");
    expect([await refusalOf(dialog), await committed(group)]).toEqual([null, undefined]);
  });

  test("emptying a topic says how many records it deletes, and keeps those that have arrived since", async () => {
    const topic = await newTopic(3);
    const dialog = await openDialog(`topics/${topic}/settings`, "Empty topic…");
    await dialog.getByText("This deletes up to 3 records").waitFor();
    await write(topic, 2);
    await confirm(dialog, "Empty topic", topic);
    expect([await refusalOf(dialog), await offsetAt(topic, "earliest")]).toEqual([null, 3]);
  });

  test("a topic that has got records since the dialog was opened is deleted only after a second confirmation", async () => {
    const topic = await newTopic(3);
    const dialog = await openDialog(`topics/${topic}/settings`, "Delete topic…");
    await dialog.getByText("This deletes up to 3 records").waitFor();
    await write(topic, 2);
    await confirm(dialog, "Delete topic", topic);
    expect(await refusalOf(dialog)).toContain("2 more records arrived");
    await confirm(dialog, "Delete topic");
    expect(await refusalOf(dialog)).toBeNull();
    expect(await admin().listTopics()).not.toContain(topic);
  });

  test.each([
    ["Delete topic", "settings"],
    ["Empty topic", "settings"],
    ["Add partitions", "partitions"],
  ])("%s leaves a topic alone that was created again under the same name, and says so without an error code", async (action, view) => {
    const topic = await newTopic(3);
    const dialog = await openDialog(`topics/${topic}/${view}`, `${action}…`);
    if (view === "settings") await dialog.getByRole("textbox").fill(topic);
    // The button is enabled once the dialog has loaded the topic.
    await dialog.getByRole("button", { name: action }).click({ trial: true });
    await createAgain(topic, 4);
    await confirm(dialog, action);
    expect(await refusalOf(dialog)).toMatch(/it was deleted, and another topic with its name was created$/);
    expect(await admin().describeTopics([topic])).toMatchObject([{ partitions: [{ partition: 0 }] }]);
    expect([await offsetAt(topic, "earliest"), await offsetAt(topic, "latest")]).toEqual([0, 4]);
  });

  test("a topic that somebody else has created in the meantime is refused without an error code", async () => {
    const topic = uniqueName("confirm");
    await newTopic(1);
    const dialog = await openDialog("topics", "Create topic");
    await dialog.getByLabel("Name").first().fill(topic);
    await newTopic(1, topic);
    await confirm(dialog, "Create topic");
    const refusal = await refusalOf(dialog);
    expect(refusal).toMatch(/exists/);
    expect(refusal).not.toContain("TOPIC_ALREADY_EXISTS");
  });
});
