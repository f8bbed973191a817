// Implements `Database.resetForNewCluster`. It changes only what the cluster contradicts, so a second call changes nothing.
import { AdminError, type Ottla } from "@ottla/client";
import { isSameTopicId } from "@ottla/client/internal";
import { SqlError } from "./errors.ts";
import { hasReceipt, readRelayRow } from "./outbox/progress.ts";
import { textOf } from "./sql/columns.ts";
import type { Executor } from "./sql/executor.ts";

export async function resetForNewCluster<Tx>(sql: Executor<Tx>, ottla: Ottla, signal: AbortSignal | undefined): Promise<void> {
  const limits = signal === undefined ? {} : { signal };
  const idOf = async (topic: string): Promise<string | undefined> => {
    try {
      return (await ottla.admin().describeTopics([topic], limits))[0]?.id;
    } catch (error) {
      if (error instanceof AdminError && error.error === "UNKNOWN_TOPIC_OR_PARTITION") return undefined;
      throw error;
    }
  };
  const topics = sql.transaction((tx) => sql.query(tx, () => `select distinct topic, topic_id as id from ${sql.names.offsets}`));
  for (const row of (await topics.catch(ignoreMissingTable)) ?? []) {
    const [topic, storedId] = [textOf(row["topic"]), textOf(row["id"])];
    const id = await idOf(topic);
    if (id !== undefined && isSameTopicId(topic, storedId, id)) continue;
    await sql.transaction((tx) =>
      sql.query(tx, (bind) => `delete from ${sql.names.offsets} where topic = ${bind(topic)} and topic_id = ${bind(storedId)}`),
    );
  }
  const relay = await sql.transaction((tx) => readRelayRow(sql, tx)).catch(ignoreMissingTable);
  if (relay === undefined || relay.batch === 0) return;
  if ((await idOf(relay.name)) !== undefined && (await hasReceipt(ottla, relay.name, limits))) return;
  await sql.transaction((tx) =>
    sql.query(tx, (bind) => `update ${sql.names.relay} set batch = 0, digest = '' where digest = ${bind(relay.digest)}`),
  );
}

/** An application may use only one of the two sets of tables. */
function ignoreMissingTable(error: unknown): undefined {
  if (!(error instanceof SqlError && error.code === "TABLE_MISSING")) throw error;
}
