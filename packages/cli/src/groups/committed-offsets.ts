import type { Admin, Ottla, TopicPartition } from "@ottla/client";
import { ottlaCommand } from "@ottla/protocol";
import type { CommandContext } from "../invocation.ts";
import { printItems } from "../output/show.ts";
import { commitTime, withoutUnknownGroups } from "./listed-groups.ts";

/** Prints the committed offsets of a group, and the lag in each partition. */
export async function showCommittedOffsets(
  ottla: Ottla,
  group: string,
  json: boolean,
  { terminal, signal }: CommandContext,
): Promise<void> {
  const admin = ottla.admin();
  const [committed, lags] = await Promise.all([
    admin.fetchGroupOffsets(group, undefined, { signal }),
    withoutUnknownGroups([group], (groups) => admin.groupLag(groups, { ages: false, signal })),
  ]);
  const lagOf = new Map(lags.map((one) => [labelOf(one), one]));
  const uncommitted = lags.flatMap(({ topic, partition, committed: offset, lag }) =>
    offset === null && lag ? { topic, partition, offset, commitTimeMs: -1 } : [],
  );
  const rows = [...committed, ...uncommitted]
    .toSorted((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
    .map((one) => {
      const { end = null, lag = null } = lagOf.get(labelOf(one)) ?? {};
      return { ...one, commitTimeMs: one.commitTimeMs < 0 ? null : one.commitTimeMs, end, lag };
    });
  const isShareGroup = rows.length === 0 && (await admin.listGroups({ signal })).some((one) => one.group === group && one.type === "share");
  await printItems(terminal, json, rows, {
    emptyMessage: isShareGroup
      ? `Group ${group} is a share group, which commits no offsets; see its progress with: ${ottlaCommand("group describe", [group])}`
      : `Group ${group} has committed nothing`,
    columns: [
      { title: "TOPIC" },
      { title: "PARTITION", align: "right" },
      { title: "COMMITTED", align: "right" },
      { title: "END", align: "right" },
      { title: "LAG", align: "right" },
      { title: "AT" },
    ],
    row: ({ topic, partition, offset, end, lag, commitTimeMs }) => [topic, partition, offset, end, lag, commitTime(commitTimeMs)],
  });
}

/** Deletes the committed offsets of a group for some topics or partitions.
 * @throws Error when there are none */
export async function deleteCommittedOffsets(
  admin: Admin,
  group: string,
  topics: readonly (string | TopicPartition)[],
  signal: AbortSignal,
): Promise<void> {
  const isChosen = ({ topic, partition }: TopicPartition): boolean =>
    topics.some((one) => one === topic || (typeof one === "object" && one.topic === topic && one.partition === partition));
  const committed = (await admin.fetchGroupOffsets(group, undefined, { signal })).filter(isChosen);
  if (committed.length > 0) return await admin.deleteGroupOffsets(group, committed, { signal });
  if (!(await admin.listGroups({ signal })).some((listed) => listed.group === group && listed.type === "share"))
    throw new Error(`Group ${group} has committed nothing for ${topics.map(labelOf).join(", ")}`);
  // The offset -1 deletes the progress of a share group. Without progress in any partition, its subscription to the topic ends too.
  const described = await admin.describeTopics([...new Set(topics.map((one) => (typeof one === "string" ? one : one.topic)))], { signal });
  const offsets = described.flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition, offset: -1 })));
  await admin.resetShareGroup(group, offsets.filter(isChosen), { signal });
}

function labelOf(one: string | TopicPartition): string {
  return typeof one === "string" ? one : `${one.topic}:${one.partition}`;
}
