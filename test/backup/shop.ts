// The topics, settings and records of the cluster that is lost and restored.
import type { Ottla } from "@ottla/client";
import { topics as jobTopics } from "../fault/jobs/job.ts";

export const PARTITIONS = 3;
export const WINDOW_MS = 1_000;
/** Enough for a restore to be killed halfway. */
export const ARCHIVE_RECORDS = 400;
const ARCHIVE_RECORD_BYTES = 100_000;
const PRICE_KEYS = 50;
const SCHEMA_PATH = "/registry/subjects/prices-value/versions";

/** The record at an offset of the compacted topic "prices". */
export function priceAt(offset: number): { key: string; value: string | null } {
  return { key: `item-${offset % PRICE_KEYS}`, value: offset % 7 === 0 ? null : String(offset).padEnd(1000) };
}

/** The value at an offset of the topic "archive". */
export function archivedAt(offset: number): Buffer {
  return Buffer.alloc(ARCHIVE_RECORD_BYTES, `${offset},`);
}

/** @param http the address of a node's HTTP listener */
export async function createShop(ottla: Ottla, http: string): Promise<void> {
  const admin = ottla.admin();
  const plain = ["orders", "payments", "invoices", "counts", ...Object.values(jobTopics)];
  const compacted = {
    "cleanup.policy": "compact",
    "segment.ms": "1000",
    "delete.retention.ms": "2000",
    "min.cleanable.dirty.ratio": "0.1",
  };
  await admin.createTopics([
    ...plain.map((name) => ({ name, partitions: PARTITIONS, replicationFactor: 3 })),
    { name: "prices", partitions: 1, replicationFactor: 3, configs: compacted },
    { name: "archive", partitions: 1, replicationFactor: 3, configs: { "retention.ms": "-1" } },
  ]);
  await admin.setPasswords([{ name: "ann", password: "ann's password" }]);
  await admin.createAcls([{ principal: "User:ann", operation: "read", resourceType: "topic", resource: "orders" }], { force: true });
  await admin.alterQuotas([{ clientId: "reports", limits: { consumer_byte_rate: 1_000_000 } }]);
  const registered = await fetch(`http://${http}${SCHEMA_PATH}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ schemaType: "JSON", schema: '{"type":"number"}' }),
  });
  if (!registered.ok) throw new Error(`Cannot register the schema: ${await registered.text()}`);
  await using producer = ottla.producer();
  await producer.sendAll(
    "archive",
    Array.from({ length: ARCHIVE_RECORDS }, (_, offset) => ({ value: archivedAt(offset) })),
  );
}

/** What the controllers keep of {@link createShop}, by kind. */
export async function describeShop(ottla: Ottla, http: string): Promise<Record<string, unknown>> {
  const admin = ottla.admin();
  const topics = (await admin.describeTopics()).filter(({ name }) => !name.includes("counting"));
  const configs = await admin.describeConfigs(topics.map(({ name }) => ({ topic: name })));
  return {
    topics: topics.map(({ name, id, partitions }) => `${name} ${id} ${partitions.length}`).sort(),
    "topic settings": configs
      .flatMap(({ resource, configs: entries }) =>
        entries.filter(({ source }) => source === "topic").map(({ name, value }) => `${JSON.stringify(resource)} ${name}=${value}`),
      )
      .sort(),
    users: await admin.listUsers(),
    ACLs: (await admin.describeAcls()).acls,
    quotas: await admin.listQuotas(),
    schemas: await (await fetch(`http://${http}${SCHEMA_PATH}/latest`)).json(),
  };
}
