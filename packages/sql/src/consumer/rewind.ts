// Implements `Database.rewind`. A running consumer needs no notice: each of its transactions locks the row and compares the offset, so it
// either commits before the rewind or finds the new offset (see transaction.ts).
import type { Ottla, PartitionToReset, PlannedOffset, ResetOptions, SeekTarget, TopicPartitionOffset } from "@ottla/client";
import { assert, ProtocolError } from "@ottla/protocol";
import { noEffectError, SqlError } from "../errors.ts";
import { DEFAULT_TIMEOUT_MS, type Executor } from "../sql/executor.ts";
import { markOf } from "./group-marks.ts";
import { compareRows, OffsetRows } from "./offset-rows.ts";

export interface Rewind {
  readonly group: string;
  readonly partitions: readonly PartitionToReset[];
  readonly to: SeekTarget | "given";
}

export async function rewind<Tx>(
  sql: Executor<Tx>,
  ottla: Ottla,
  { group, partitions, to }: Rewind,
  options: ResetOptions,
): Promise<TopicPartitionOffset[]> {
  const admin = ottla.admin();
  const plan = await admin.planGroupReset(group, partitions, to, { ...options, force: true });
  const topics = await admin.describeTopics([...new Set(plan.map(({ topic }) => topic))], options);
  const idOf = ({ topic }: PlannedOffset): string => {
    const id = topics.find(({ name }) => name === topic)?.id;
    assert(id !== undefined, "each topic is described");
    return id;
  };
  const rows = new OffsetRows(sql, group);
  const table = sql.tables.offsets;
  const marked = await sql.locking(ottla.context.cluster.host.clock, options.timeoutMs ?? DEFAULT_TIMEOUT_MS, async (tx) => {
    if ((await rows.all(tx)).size === 0)
      throw new SqlError("INVALID_STATE", `Cannot rewind: ${table} has no offsets of group "${group}". Check its name, and the database`);
    for (const planned of plan.toSorted(compareRows)) await rows.move(tx, planned, idOf(planned));
    const stored = await rows.all(tx);
    return plan.map((planned) => {
      const { topic, partition, offset } = planned;
      const row = stored.get(`${topic}-${partition}`);
      if (row?.nextOffset !== offset) throw noEffectError("UPDATE", table);
      return { topic, partition, offset, metadata: markOf(idOf(planned), row) };
    });
  });
  // The group's copy must follow. If a consumer without the database has committed it, the next consumer would otherwise skip ahead to it.
  await admin.commitGroupOffsets(group, marked, { ...options, force: true }).catch((error: unknown) => {
    // A group with members takes commits only from them, and they commit once they find the new offsets.
    if (!(error instanceof ProtocolError && error.error === "UNKNOWN_MEMBER_ID")) throw error;
  });
  return plan.map(({ topic, partition, offset }) => ({ topic, partition, offset }));
}
