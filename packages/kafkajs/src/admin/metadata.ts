import type { pb } from "@ottla/protocol";
import { listOf, nameOf } from "../session/options.ts";
import { toPartitionMetadata } from "../session/topics.ts";
import { type Call, type Given, type Result, throwFirst } from "./call.ts";

/** @param names null for all topics, which includes internal ones, unlike in the client's admin */
export async function metadataOf({ cluster, limits }: Call, names: string[] | null = []): Promise<pb.MetadataAnswer> {
  const distinct = [...new Set(names)].map((name) => nameOf("topic", name));
  const value = { names: distinct, topicIds: [], allTopics: names === null, allowAutoCreation: false };
  const metadata = await cluster.call("metadata", { case: "metadata", value }, limits);
  if (names !== null) throwFirst(metadata.topics, () => "fetch metadata");
  return metadata;
}

export async function partitionsOf(call: Call, topic: string): Promise<number[]> {
  return (await metadataOf(call, [topic])).topics.flatMap(({ partitions }) => partitions.map(({ partition }) => partition));
}

export async function describeCluster(call: Call): Result<"describeCluster"> {
  const { brokers, controllerId: id, clusterId } = await metadataOf(call);
  return { brokers: brokers.map(({ nodeId, host, port }) => ({ nodeId, host, port })), controller: id < 0 ? null : id, clusterId };
}

export async function listTopics(call: Call): Result<"listTopics"> {
  return (await metadataOf(call, null)).topics.map(({ name }) => name);
}

export async function fetchTopicMetadata(call: Call, query?: Given<"fetchTopicMetadata">): Result<"fetchTopicMetadata"> {
  const names = listOf("topics", query?.topics ?? []);
  const topics = (await metadataOf(call, names.length > 0 ? names : null)).topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(toPartitionMetadata),
  }));
  return { topics };
}
