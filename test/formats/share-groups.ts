// The facts of share groups that have one form up to metadata.version 16, and another from level 17 on.
import { Ottla } from "@ottla/client";
import { encodeShareBlock, kafka, type ShareRun } from "@ottla/protocol";
import { KafkaWire } from "../compat/rig/wire.ts";
import type { NodeProcess } from "../rigs/node-process.ts";

/**
 * Leaves two groups of the topic "repairs", whose values are its offsets from 0 to 9. The group "resetting" was reset to offset 7. The
 * group "repairing" has copied progress up to offset 8, with a run in each state.
 */
export async function leaveShareProgress({ bootstrap }: NodeProcess): Promise<void> {
  await using ottla = new Ottla({ bootstrap });
  const admin = ottla.admin();
  await admin.createTopics([
    { name: "repairs", partitions: 1, configs: { "retention.ms": "-1" } },
    { name: "dlq.repairs", partitions: 1, configs: { "retention.ms": "-1", "errors.deadletterqueue.group.enable": "true" } },
  ]);
  const records = Array.from({ length: 10 }, (_, offset) => ({ key: null, value: `${offset}`, timestamp: Date.UTC(2020, 3, 3) }));
  await ottla.producer().sendAll("repairs", records);
  await admin.alterGroupConfigs("repairing", { "errors.deadletterqueue.topic.name": "dlq.repairs" });
  const [topic] = await admin.describeTopics(["repairs"]);
  const place = { topicId: Buffer.from(topic?.id ?? "", "base64url"), partition: 0 };
  const plain = { length: 1, notBeforeMs: 0, pausedUntilMs: 0, pauseMs: 0 };
  const runs: ShareRun[] = [
    { ...plain, offset: 0, state: "available", deliveries: 2 },
    { ...plain, offset: 1, state: "failed too often", deliveries: 5 },
    { ...plain, offset: 2, state: "rejected", deliveries: 1 },
    { ...plain, offset: 4, length: 2, state: "backlog", deliveries: 0 },
  ];
  const copy = { ...place, endOffset: 8, blocks: [encodeShareBlock(0, runs, 16)], seenReset: 0 };
  for (const value of [
    { group: "repairing", partitions: [], copies: [copy] },
    { group: "resetting", partitions: [{ ...place, startOffset: 7, mode: 0 }], copies: [] },
  ])
    await ottla.context.cluster.call("alterShareOffsets", { case: "alterShareOffsets", value });
}

/** Leaves a member in the group "sorting". A node that starts again expects it, but does not list it. */
export async function leaveShareMember({ kafkaBootstrap }: NodeProcess): Promise<void> {
  await using wire = await KafkaWire.connect(kafkaBootstrap[0] ?? "");
  const member = { groupId: "sorting", memberId: "sorter", memberEpoch: 0, rackId: null, subscribedTopicNames: ["parcels"] };
  const { errorCode, errorMessage } = await wire.ask(kafka.apis.shareGroupHeartbeat, 1, member);
  if (errorCode !== 0) throw new Error(`The member cannot join: ${errorMessage}`);
}
