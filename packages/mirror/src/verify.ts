// Compares every committed record that both sides should have.
import type { PartitionRequest } from "@ottla/client/internal";
import { ProtocolError } from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import { needsOperator, NO_MIRROR, topicStatuses } from "./assess.ts";
import { MirrorError } from "./errors.ts";
import { compareKeys } from "./records/compare-keys.ts";
import { compareRange, type OnRecords } from "./records/compare.ts";
import { NO_TOPICS, type Route } from "./route.ts";
import { isCompacted, partitionsOf, tombstoneRetentionMs } from "./side.ts";
import { COPY_AGAIN, findPairs, finishOffsets, isMirrored, type MirroredPair, syncedMs } from "./topics/pairs.ts";

const CONCURRENCY = 3;
/** A comparison is tried again if retention deletes the records that it is reading. */
const ATTEMPTS = 3;

export interface Verdict {
  readonly topic: string;
  equalRecords: number;
  /** The number of offsets that only the source had when the comparison began. */
  readonly lag: number;
  /** The topic's own problem, if it has one, and for each partition the first difference or why it could not be compared. */
  readonly problems: string[];
}

export async function verify(route: Route, onRead: OnRecords): Promise<Verdict[]> {
  const verdicts: Verdict[] = [];
  const pairs = await findPairs(route);
  const mirrored = new Map(pairs.filter(isMirrored).map((pair) => [pair.name, pair]));
  for (const status of await topicStatuses(route, pairs)) {
    const { topic, state, lag, problem } = status;
    const pair = mirrored.get(topic);
    const verdict: Verdict = { topic, equalRecords: 0, lag: lag ?? 0, problems: [] };
    verdicts.push(verdict);
    if (needsOperator(status) || (pair === undefined && state !== "copied back")) verdict.problems.push(problem ?? NO_MIRROR);
    // If a topic needs an operator and its lag is unknown, we cannot tell which range of offsets should be equal, so nothing is compared.
    if (pair !== undefined && !(needsOperator(status) && lag === null))
      await forEachConcurrently(partitionsOf(pair.source), isCompacted(pair.source) ? 1 : CONCURRENCY, async (each) => {
        const { equalRecords, difference } = await verifyPartition(route, pair, each, onRead);
        verdict.equalRecords += equalRecords;
        if (difference !== null) verdict.problems.push(`partition ${each.partition}: ${difference}`);
      });
  }
  if (verdicts.length === 0) throw new MirrorError("NO_TOPICS", NO_TOPICS);
  return verdicts;
}

interface PartitionVerdict {
  readonly equalRecords: number;
  readonly difference: string | null;
}

async function verifyPartition(
  route: Route,
  pair: MirroredPair,
  partition: PartitionRequest,
  onRead: OnRecords,
): Promise<PartitionVerdict> {
  for (let attempt = 1; ; attempt++)
    try {
      return await comparePartition(route, pair, partition, onRead);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      if (error.error !== "OFFSET_OUT_OF_RANGE" || attempt === ATTEMPTS) return failed(`cannot be compared: ${error.message}`);
    }
}

async function comparePartition(route: Route, pair: MirroredPair, each: PartitionRequest, onRead: OnRecords): Promise<PartitionVerdict> {
  const { source, target } = route;
  const isFinished = pair.state === "finished";
  const [copyStart, copyEnd] = await Promise.all([target.offset(each, "start"), target.offset(each, "stable")]);
  const [start, end] = await Promise.all([source.offset(each, "start"), source.offset(each, "stable")]);
  const until = isFinished ? (finishOffsets(pair.target)?.[each.partition] ?? Math.min(end, copyEnd)) : copyEnd;
  if (until > end) return failed(`the source ends at offset ${end}, and the copy at ${until}`);
  if (copyStart > start && !isFinished) return failed(`the target has deleted offsets ${start} to ${copyStart - 1}, which the source has`);
  const range = { ...each, from: Math.max(start, copyStart), until };
  const mayLackRecords = isCompacted(pair.source) || isCompacted(pair.target);
  const { equalRecords, difference } = await compareRange(route, range, { isCompacted: mayLackRecords, onRead });
  const mayLackKeys = isFinished && source.clock.wallMs() - syncedMs(pair.target) > tombstoneRetentionMs(pair.target);
  const found = difference ?? (mayLackRecords ? await compareKeys(route, range, equalRecords, { mayLackKeys }) : null);
  return { equalRecords, difference: found === null || isFinished ? found : `${found}; ${COPY_AGAIN}` };
}

function failed(difference: string): PartitionVerdict {
  return { equalRecords: 0, difference };
}
