import { kafka } from "@ottla/protocol";
import { KafkaJSAlterPartitionReassignmentsError } from "../api/admin-errors.ts";
import type { Unchecked } from "../api/client.ts";
import { listOf, wholeNumber } from "../session/options.ts";
import { distinctTopics, idsOf } from "./arguments.ts";
import { aggregate, type Call, errorOf, type Given, hasFailed, send, withTimeout } from "./call.ts";
import { metadataOf } from "./metadata.ts";

type Outcome = { errorCode: number; errorMessage: string | null };

export async function alterReassignments(call: Call, change: Given<"alterPartitionReassignments">): Promise<void> {
  const topics = distinctTopics(change.topics).map(({ topic, partitionAssignment }) => ({
    name: topic,
    partitions: listOf("partitionAssignment", partitionAssignment).map(({ partition, replicas }) => ({
      partitionIndex: wholeNumber("partition", partition),
      replicas: idsOf("replicas", replicas),
    })),
  }));
  const { responses } = await toController(withTimeout(call, change.timeout), kafka.apis.alterPartitionReassignments, { topics });
  const failures = responses.flatMap(({ name, partitions }) =>
    partitions.filter(hasFailed).map(({ partitionIndex: partition, ...outcome }) => {
      return new KafkaJSAlterPartitionReassignmentsError(errorOf(outcome, `reassign ${name}-${partition}`), name, partition);
    }),
  );
  if (failures.length > 0) throw aggregate(failures);
}

export async function listReassignments(call: Call, query: Given<"listPartitionReassignments"> = {}): Promise<Unchecked> {
  const { topics: given, timeout } = query;
  const wanted =
    given && distinctTopics(given).map(({ topic, partitions }) => ({ name: topic, partitionIndexes: idsOf("partitions", partitions) }));
  const response = await toController(withTimeout(call, timeout), kafka.apis.listPartitionReassignments, { topics: wanted ?? null });
  // kafkajs returns `name` and `partition`, but declares `topic` and `partitionIndex`.
  const topics = response.topics.map(({ name, partitions }) => ({
    name,
    topic: name,
    partitions: partitions.map((each) => ({ ...each, partition: each.partitionIndex })),
  }));
  return { topics };
}

function toController<W, R extends Outcome>(call: Call, api: kafka.Api<unknown, never, W, R>, body: NoInfer<W>): Promise<R> {
  return send(call, api.name, async (attempt) => {
    const to = { node: (await metadataOf(call)).controllerId };
    const response = await attempt.request(api, { ...body, timeoutMs: attempt.brokerTimeoutMs }, { to, lane: "admin" });
    attempt.check(response.errorCode, `${api.name} has failed`, { message: response.errorMessage });
    return response;
  });
}
