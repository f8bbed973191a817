import type { Clock } from "@ottla/host";
import type { Change } from "@ottla/metadata";
import { assert, type pb, uuidFromBytes } from "@ottla/protocol";
import type { FactSnapshot } from "../state/in-flight.ts";
import type { State } from "../state/state.ts";
import { BackupDelayedError, problem } from "./problems.ts";

/** The barrier is abandoned if a broker is silent for this long. A broker that is still uploading reports that every few seconds. */
export const MAX_SILENCE_MS = 25_000;

type PartitionId = Pick<pb.PartitionRecord, "topicId" | "partition">;

const keyOf = ({ topicId, partition }: PartitionId): string => `${uuidFromBytes(topicId)}-${partition}`;

/** A broker that has not reported its cuts yet. */
interface AwaitedBroker {
  readonly partitions: Map<string, pb.PartitionRecord>;
  heardMs: number;
  waitsFor: pb.BackupProblem | null;
}

/**
 * A barrier is the entry in the controllers' log that begins an attempt to make a restore point. Barriers are numbered, and a restore point
 * has the number of its barrier. A cut is the start and end offset that a partition's log had when its leader applied that entry.
 * This class gathers the cuts for one committed barrier. Every partition needs a cut from the leader epoch that the partition had at the
 * barrier (B2). The barrier is "completed" if the attempt succeeds, and "abandoned" if it fails.
 */
export class Barrier {
  readonly number: number;
  readonly timeMs: number;
  /** The controllers' state at the barrier. */
  readonly facts: FactSnapshot;
  /** Rejects with {@link BackupDelayedError} if the barrier is abandoned. */
  readonly cuts: Promise<pb.PointPartition[]>;
  readonly #clock: Clock;
  /** The controllers' present state. Unlike `facts`, it keeps changing after the barrier. */
  readonly #state: State;
  readonly #leaders = new Map<number, AwaitedBroker>();
  readonly #cuts = new Map<string, pb.PointPartition>();
  #resolve: (cuts: pb.PointPartition[]) => void = () => {};
  #reject: (error: unknown) => void = () => {};

  constructor(o: { number: number; timeMs: number; facts: FactSnapshot; clock: Clock; state: State }) {
    this.number = o.number;
    this.timeMs = o.timeMs;
    this.facts = o.facts;
    this.#clock = o.clock;
    this.#state = o.state;
    this.cuts = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    // Entries that are committed together with the barrier can abandon it before anybody awaits the promise. That must not be an unhandled
    // rejection.
    this.cuts.catch(() => {});
    for (const partition of o.facts.partitions) this.#expect(partition);
    // All partitions had leaders when the barrier was decided, but a later decision in the same log entry may have removed a leader. Nobody
    // would report the cut of that partition, so the barrier is abandoned.
    const [leaderless] = this.#leaders.get(-1)?.partitions.values() ?? [];
    if (leaderless) this.#giveUp(this.#problem(leaderless, -1, "The partition has no leader"));
    if (this.#leaders.size === 0) this.#resolve([]);
  }

  /** What the brokers have said that they are waiting for. */
  get waitsFor(): pb.BackupProblem[] {
    return [...this.#leaders.values()].flatMap(({ waitsFor }) => waitsFor ?? []);
  }

  /** Whether the broker has yet to report the cut of this partition. */
  awaits(nodeId: number, partition: PartitionId): boolean {
    return this.#leaders.get(nodeId)?.partitions.has(keyOf(partition)) === true;
  }

  onReport(nodeId: number, report: pb.ReportBackupCommand["report"]): void {
    const leader = this.#leaders.get(nodeId);
    if (leader === undefined) return;
    if (report.case === "cuts") this.#takeCuts(nodeId, leader, report.value.partitions);
    if (report.case === "gaveUp") this.#giveUp(this.#problem(report.value, nodeId, report.value.reason));
    if (report.case === "waitsFor") {
      leader.heardMs = this.#clock.monotonicMs();
      leader.waitsFor = this.#problem(report.value, nodeId, report.value.reason);
    }
  }

  /** Called for each entry that is committed after the barrier. */
  onChanges(changes: readonly Change[]): void {
    if (this.#leaders.size === 0) return;
    for (const { before, after } of changes) {
      if (before?.case !== "partition") continue;
      const { leader, leaderEpoch } = before.value;
      if (after?.case === "partition" && after.value.leaderEpoch === leaderEpoch) continue;
      if (!this.awaits(leader, before.value)) continue;
      const what = after === null ? "A topic was deleted" : "The leader of the partition changed";
      return this.#giveUp(this.#problem(before.value, leader, `${what} before its records were uploaded`));
    }
  }

  tick(nowMs: number): void {
    const silent = [...this.#leaders].filter(([, { heardMs }]) => nowMs - heardMs >= MAX_SILENCE_MS);
    const reason = `The broker has not responded to the backup for ${MAX_SILENCE_MS / 1000} seconds; check that it runs, and has the same remote.storage.url as the other nodes`;
    if (silent.length > 0) this.#giveUp(...silent.map(([nodeId]) => problem(reason, { nodeId })));
  }

  abort(reason: unknown): void {
    this.#leaders.clear();
    this.#reject(reason);
  }

  #expect(partition: pb.PartitionRecord): void {
    let leader = this.#leaders.get(partition.leader);
    if (leader === undefined) {
      leader = { partitions: new Map(), heardMs: this.#clock.monotonicMs(), waitsFor: null };
      this.#leaders.set(partition.leader, leader);
    }
    leader.partitions.set(keyOf(partition), partition);
  }

  #takeCuts(nodeId: number, { partitions }: AwaitedBroker, reported: readonly pb.PartitionCut[]): void {
    const cuts = new Map(reported.map((cut) => [keyOf(cut), cut]));
    for (const [key, partition] of partitions) {
      const cut = cuts.get(key);
      if (cut?.leaderEpoch !== partition.leaderEpoch)
        return this.#giveUp(this.#problem(partition, nodeId, `The broker did not lead the partition in epoch ${partition.leaderEpoch}`));
      const remoteLog = this.#state.remoteLogs.get(uuidFromBytes(partition.topicId), partition.partition);
      const upload = remoteLog?.upload;
      if (cut.startOffset !== cut.endOffset && upload?.endOffset !== cut.endOffset) {
        const reason = `The uploaded records end at offset ${upload?.endOffset ?? 0}, but the restore point needs them to end at ${cut.endOffset}`;
        return this.#giveUp(this.#problem(partition, nodeId, reason));
      }
      this.#cuts.set(key, { cut, upload, tiered: remoteLog?.tiered ?? false });
    }
    this.#leaders.delete(nodeId);
    if (this.#leaders.size > 0) return;
    const all = this.facts.partitions.flatMap((partition) => this.#cuts.get(keyOf(partition)) ?? []);
    assert(
      all.length === this.facts.partitions.length,
      `barrier ${this.number} has ${all.length} cuts of ${this.facts.partitions.length} (B2)`,
    );
    this.#resolve(all);
  }

  #giveUp(...problems: pb.BackupProblem[]): void {
    this.abort(new BackupDelayedError(problems));
  }

  #problem({ topicId, partition }: PartitionId, nodeId: number, reason: string): pb.BackupProblem {
    const topic = topicId.length === 0 ? undefined : this.#state.topics.get(uuidFromBytes(topicId));
    return problem(reason, topic === undefined ? { nodeId } : { topic: topic.name, partition, nodeId });
  }
}
