import assert from "node:assert";
import type { Ottla } from "@ottla/client";

/** Reads a topic from its oldest record to its end, as pairs of key and value. */
export async function readAll(ottla: Ottla, topic: string): Promise<[string, string | null][]> {
  await using consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], offsetReset: "earliest", until: "end" });
  const records: [string, string | null][] = [];
  for await (const { key, value } of consumer) records.push([String(key), value && String(value)]);
  return records;
}

/**
 * Uses a new topic, group, share group and transactional id, whose names start with `name`. The group and the producer also use the
 * `lasting` topic, so that their state has to expire and does not go with the new topic.
 */
export async function visit(ottla: Ottla, name: string, lasting: string, groupProtocol: "classic" | "consumer"): Promise<void> {
  await ottla.admin().createTopic({ name, partitions: 1 });
  await using producer = ottla.producer({ transactionalId: name });
  const abort = new Error("This transaction is aborted on purpose");
  for (const value of ["aborted", "committed"])
    await producer
      .transaction(async (transaction) => {
        await Promise.all([name, lasting].map((topic) => transaction.send(topic, { value })));
        if (value === "aborted") throw abort;
      })
      .catch((error: unknown) => {
        if (error !== abort) throw error;
      });

  const isGrpc = (await ottla.protocol()) === "grpc";
  await ottla.admin().commitGroupOffsets(name, [{ topic: lasting, partition: 0, offset: 0 }]);
  await using consumer = ottla.consumer({
    group: name,
    topics: [name],
    isolation: "read_committed",
    count: 1,
    ...(!isGrpc && { groupProtocol }),
  });
  const values: string[] = [];
  for await (const { value } of consumer) values.push(String(value));
  assert.deepEqual(values, ["committed"]);

  if (!isGrpc) return;
  const done = new AbortController();
  await using worker = ottla.consumer({ shareGroup: `${name}-workers`, topics: [name], offsetReset: "earliest" });
  await worker.run({ signal: done.signal, eachRecord: () => done.abort() });
}

/** Deletes what never expires: the topics and share groups of all visits with this prefix, including visits that failed. */
export async function cleanUp(ottla: Ottla, prefix: string): Promise<void> {
  const admin = ottla.admin();
  await admin.deleteTopics((await admin.listTopics()).filter((name) => name.startsWith(prefix)));
  for (const { group, type, state } of await admin.listGroups()) {
    if (!group.startsWith(prefix) || type !== "share" || state !== "Empty") continue;
    // The settings that the first worker has stored would outlast the group.
    const settings = await admin.describeGroupConfigs(group);
    await admin.alterGroupConfigs(group, Object.fromEntries(settings.map(({ name }) => [name, null])));
    await admin.deleteGroups([group]);
  }
}
