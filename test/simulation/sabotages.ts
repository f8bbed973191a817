import type { SimulationOptions } from "@ottla/simulator";
import type { Edit } from "../support/edited-source.ts";
import { incidentSabotages } from "./incident-sabotages.ts";
import { linkSabotages } from "./link-sabotages.ts";
import { remoteSabotages } from "./remote-sabotages.ts";

/** Edits that each remove one safety check from the product. The simulator must notice that it is missing. */
export const sabotages = {
  /** The leader waits only for the in-sync replicas, not for those that it has proposed to add to them. */
  P6: [
    {
      file: "packages/broker/src/partition/leader/in-sync.ts",
      intact: "this.#maximal = [...new Set([...this.#record.isr, ...proposed])];",
      broken: "this.#maximal = this.#record.isr.filter((nodeId) => proposed.length === 0 || proposed.includes(nodeId));",
    },
  ],
  /** The high watermark rises even if fewer replicas than `min.insync.replicas` are in sync. */
  P7: [
    {
      file: "packages/broker/src/partition/leader/in-sync-rules.ts",
      intact: "if (inSync.committed.length < minInSync) return null;",
      broken: "",
    },
  ],
  /** A follower joins the in-sync replicas before it has caught up. */
  P8: [
    {
      file: "packages/broker/src/partition/leader/in-sync-rules.ts",
      intact: "this.heldBy(remote) >= Math.max(highWatermark, this.#startOffset) && environment",
      broken: "highWatermark >= 0 && environment",
    },
  ],
  /** Replicas that have lost data stay in ISR or ELR. */
  P9: [
    {
      file: "packages/controller/src/brokers/registration.ts",
      intact: "const damage = named.size === 0 ?",
      broken: "if (named.size >= 0) return null;\n    const damage = named.size === 0 ?",
    },
  ],
  /** A broker is demoted for slow syncs, although those of the others are as slow. */
  P23: [
    {
      file: "packages/controller/src/brokers/judge-broker.ts",
      intact: "Math.max(1, ...peerTimesMs)",
      broken: "1",
    },
    {
      file: "packages/controller/src/brokers/sickness-watch.ts",
      intact: "alsoSick.length === 0",
      broken: "alsoSick.length >= 0",
    },
  ],
  /** During a reassignment, the new replica joins the ISR before it has synced its copy of the log to disk. */
  P26: [
    {
      file: "packages/broker/src/partition/follower/new-copy.ts",
      intact: 'settings.flushPolicy.kind !== "commit"',
      broken: "settings === null",
    },
  ],
  /** kafkajs is told the real leaders, so that its sends have several parts. */
  P27: [
    {
      file: "packages/broker/src/clients/kafkajs/recognize.ts",
      intact: "metadata: (version) => version === 6,",
      broken: "metadata: () => false,",
    },
  ],
  /** An entry broker sends a batch again although its leader may have appended it. */
  "forward-twice": [
    { file: "packages/broker/src/clients/kafkajs/forwarder.ts", intact: 'result.outcome === "not-appended" ||', broken: "true ||" },
  ],
  /** A follower truncates its log to its own high watermark. */
  P13: [
    {
      file: "packages/broker/src/partition/follower/follower.ts",
      intact: "const offset = Math.max(log.startOffset, agreed);",
      broken: "const offset = Math.max(log.startOffset, Math.min(agreed, this.replica.highWatermark));",
    },
  ],
  /** A follower returns uncommitted records to consumers. */
  P16: [
    {
      file: "packages/broker/src/partition/follower/committed-by-leader.ts",
      intact: "return Math.min(this.#highWatermark, this.#replica.log.endOffset);",
      broken: "return this.#replica.log.endOffset;",
    },
  ],
  /** A follower frees the memory of a data frame while its logs have yet to write from it. */
  "release-a-frame-before-its-write": [
    {
      file: "packages/broker/src/replication/follower/leader-link.ts",
      intact: "log.whenWritten(log.endOffset)",
      broken: "log.whenWritten(log.writtenOffset)",
    },
  ],
  /** A leader reports its end offset without confirming that it still leads. */
  P22: [
    {
      file: "packages/broker/src/operations/records/list-offsets.ts",
      intact: "? { query, found } : { query, found, leader }",
      broken: "? { query, found } : { query, found }",
    },
  ],
  /** A late EndTxn ends whichever transaction is open. */
  "end-any-transaction": [
    {
      file: "packages/controller/src/transactions/end-transaction.ts",
      intact: "if (isStaleNumber(record, expectedNumber))",
      broken: "if (isStaleNumber(record, 0 * expectedNumber))",
    },
  ],
  /** A late AddPartitionsToTxn or AddOffsetsToTxn begins a transaction. */
  "join-any-transaction": [
    {
      file: "packages/controller/src/transactions/join-transaction.ts",
      intact: "if (isStaleNumber(record, command.expectedNumber))",
      broken: "if (isStaleNumber(record, 0))",
    },
  ],
  /** A late TxnOffsetCommit becomes part of whichever transaction is open. */
  "commit-offsets-without-the-lease": [
    { file: "packages/controller/src/transactions/check-lease.ts", intact: "isStale: !isFirst", broken: "isStale: isFirst && false" },
  ],
  /** A broker never reads its files in the background. */
  S7: [{ file: "packages/broker/src/broker.ts", intact: "directory.startScrubbing();", broken: "" }],
  /** A sync that failed counts as one that succeeded. */
  S1: [
    {
      file: "packages/log/src/directory/open-files.ts",
      intact: "this.#failedSyncs.set(open.path, error)",
      broken: "error",
    },
  ],
  /** A write counts as durable once it is written to the journal. */
  "acknowledge-before-the-journal-is-synced": [
    {
      file: "packages/log/src/journal/write-journal.ts",
      intact: "this.#syncs.add(sync);",
      broken: "this.#syncs.add(sync); frame.resolve(true);",
    },
  ],
  /** A file of the journal is emptied although its segments are not synced. */
  "trim-before-segments-are-synced": [
    {
      file: "packages/log/src/journal/write-journal.ts",
      intact: "log.syncJournaled().then(",
      broken: "Promise.resolve().then(",
    },
  ],
  /** A failed sync of the journal counts as one that succeeded. */
  "ignore-a-failed-journal-sync": [
    {
      file: "packages/log/src/journal/journal-file.ts",
      intact: "const synced = file.sync();",
      broken: "const synced = file.sync().catch(() => undefined);",
    },
  ],
  /** Damage in the last frames of the journal counts as a torn write. */
  "trust-a-torn-journal": [
    { file: "packages/log/src/journal/frames.ts", intact: "wasSynced || !isIncomplete(file, intactEnd, salt)", broken: "wasSynced" },
  ],
  /** A truncation leaves the log's entries in the journal valid. */
  "keep-the-journal-id": [
    {
      file: "packages/log/src/log/maintenance.ts",
      intact: "core.journalId = 0;",
      broken: "",
    },
  ],
  /** Replay also writes entries that were synced, and may have been compacted since. */
  "replay-what-was-synced": [
    {
      file: "packages/log/src/journal/replay.ts",
      intact: "entry.endOffset <= owner.syncedOffset || ",
      broken: "",
    },
  ],
  /** A journaled write counts as durable while an earlier one still waits for the sync of its segment. */
  "acknowledge-across-a-gap": [
    {
      file: "packages/log/src/log/journaled-writes.ts",
      intact: "if (from > core.durableOffset) return",
      broken: "if (from < 0) return",
    },
  ],
  /** The journal is used in a directory that earlier builds still open. */
  S6: [
    {
      file: "packages/log/src/directory/log-directory.ts",
      intact: "await markAsJournaled(disk, this.path, this.directoryId);",
      broken: "",
    },
  ],
  /** Compaction removes the latest value of some keys. */
  C1: [
    {
      file: "packages/log/src/compaction/compact-batch.ts",
      intact: "superseded.has(offset) : map",
      broken: "superseded.has(offset) || offset % 16 === 7 : map",
    },
  ],
  /**
   * A tombstone is removed while a disconnected replica still has the record that it deletes, and that replica is not told to start with an
   * empty log.
   */
  C2: [
    {
      file: "packages/broker/src/partition/cleanup/compaction.ts",
      intact: "leader()?.inSync.leastAttachedEnd ?? Infinity",
      broken: "Infinity",
    },
    {
      file: "packages/log/src/log/log-status.ts",
      intact: "return Math.max(this.#core.compaction.tombstonesRemovedTo, this.#core.runningCompaction?.tombstonesRemovedTo ?? 0);",
      broken: "return 0;",
    },
  ],
  /** A member of a group gets partitions that another member has not revoked yet. */
  G2: [
    {
      file: "packages/controller/src/groups/consumer/reconcile.ts",
      intact: "if (group.holdings.holderCount(topic, partition) === (mine.has(topic, partition) ? 1 : 0)) kept",
      broken: "if (group.holdings.holderCount(topic, partition) >= (mine.has(topic, partition) ? 0 : 0)) kept",
    },
  ],
  /** Brokers that do not lead a partition any more write what its share groups have done. */
  J1: [
    {
      file: "packages/controller/src/groups/share/progress.ts",
      intact: "if (leader !== nodeId || present !== leaderEpoch)",
      broken: "if (leader < -1)",
    },
  ],
  /** A worker is told that its record is done before the controllers know. */
  J2: [
    {
      file: "packages/broker/src/operations/share/acknowledge.ts",
      intact: "applied !== outcomes) await components.shareGroups.write(",
      broken: "applied !== outcomes) void components.shareGroups.write(",
    },
  ],
  /** The controllers take a record that a member has for a finished one. */
  J3: [
    {
      file: "packages/broker/src/share-groups/jobs/stored-runs.ts",
      intact: 'current.kind === "done") continue;',
      broken: 'current.kind === "done" || current.kind === "locked") continue;',
    },
  ],
  /** Records are taken from their members long before their locks end. */
  J4: [
    {
      file: "packages/broker/src/share-groups/share-partition.ts",
      intact: "untilMs <= nowMs,",
      broken: "untilMs <= nowMs + 28_000,",
    },
  ],
  /** A share group that reads committed records gets aborted ones too. */
  J5: [
    {
      file: "packages/broker/src/share-groups/reading/record-reading.ts",
      intact: "isAborted(partition, read, header)",
      broken: "false",
    },
  ],
  /** A share group waits for records that retention or an administrator has removed. */
  J6: [
    {
      file: "packages/broker/src/share-groups/reading/record-search.ts",
      intact: "this.#deliveries.finishRemovedBelow(startOffset);",
      broken: "",
    },
    {
      file: "packages/broker/src/share-groups/share-partition.ts",
      intact: 'else jobs.applyAt(offset, offset, { kind: "not found",',
      broken: 'else if (offset < 0) jobs.applyAt(offset, offset, { kind: "not found",',
    },
    {
      file: "packages/broker/src/share-groups/progress/starting-point.ts",
      intact: "const from = Math.max(offset, startOffset);",
      broken: "const from = offset;",
    },
  ],
  /** A worker says nothing about records that compaction has removed after the group has seen them. */
  "wait-for-compacted-records": [
    {
      file: "packages/client/src/share/read-records.ts",
      intact: "void acknowledger.acknowledge(idOf(offset), { kind: pb.ShareOutcome_Kind.ACCEPT });",
      broken: "void offset;",
    },
  ],
  /** The next record of a key is given out before the controllers have committed that the one before is finished. */
  J7: [
    {
      file: "packages/broker/src/share-groups/progress/stored-progress.ts",
      intact: "this.#isWriting = true;",
      broken: "this.onCommitted();\n    this.#isWriting = true;",
    },
  ],
  /** Retry pauses are not stored, so the next leader of a partition ends them. */
  J8: [
    {
      file: "packages/broker/src/share-groups/jobs/stored-runs.ts",
      intact: "const pause = leftMs > 0 ?",
      broken: "const pause = leftMs > Infinity ?",
    },
  ],
  /** A new leader delivers old records without waiting for the members to reclaim their locks. */
  J9: [
    {
      file: "packages/broker/src/share-groups/share-partition.ts",
      intact: "if (inherited?.members)",
      broken: "if (false && inherited?.members)",
    },
  ],
  /** A worker finishes a dead job without its dead letter. */
  J10: [{ file: "packages/client/src/share/processing.ts", intact: "await deadLetters.add(held.record, error, attempts);", broken: "" }],
  /** The default retention ignores share groups. */
  J11: [{ file: "packages/broker/src/share-groups/retention/retention-holds.ts", intact: "from = Math.min(from, start);", broken: "" }],
  /** A partition does not get the end markers of some transactions. */
  T1: [
    {
      file: "packages/broker/src/transactions/marker-writer.ts",
      intact: "const error = await this.#append(marker, topicId, partition);",
      broken: "const error = producerEpoch % 8 === 7 ? null : await this.#append(marker, topicId, partition);",
    },
  ],
  /** A leader recognizes an outdated end marker only by a later marker, not by the batches of a later epoch. */
  "write-late-markers": [
    {
      file: "packages/broker/src/partition/producers/producer-state-manager.ts",
      intact: "return state.ended?.offset ?? state.batches[0]?.baseOffset ?? -1;",
      broken: "return state.ended?.offset ?? -1;",
    },
    // The assertion would stop the node before a reader sees anything.
    { file: "packages/broker/src/partition/leader/leader.ts", intact: "if (producerEpoch < knownEpoch)", broken: "if (false)" },
  ],
  /** Consumers with `read_committed` are not told which transactions were aborted. */
  "forget-aborted": [
    {
      file: "packages/broker/src/partition/producers/aborted-transactions.ts",
      intact: "if (aborted.firstOffset < until) found.push(aborted);",
      broken: "",
    },
  ],
  /** The leader counts a follower's records once they are written, not once they are synced. */
  "acknowledge-before-replicas-are-durable": [
    {
      file: "packages/broker/src/partition/leader/in-sync-rules.ts",
      intact: 'return this.#replica.settings.flushPolicy.kind === "commit" || !relaxed ? durableOffset : endOffset;',
      broken: "return endOffset;",
    },
  ],
  /**
   * The leader acknowledges records that only it has. It also keeps followers that lag behind in the in-sync replicas, so that one of them
   * is elected when the leader fails.
   */
  "acknowledge-alone": [
    {
      file: "packages/broker/src/partition/leader/in-sync.ts",
      intact: "return remote && this.#rules.heldBy(remote);",
      broken: "return remote && this.#replica.heldOffset;",
    },
    {
      file: "packages/broker/src/partition/leader/in-sync-rules.ts",
      intact: "if (remote !== undefined && remote.endOffset < highWatermark)",
      broken: "if (remote !== undefined && remote.endOffset < 0)",
    },
  ],
  /** A streams program restores its state without the last change in the changelog. */
  "restore-without-the-last-change": [
    {
      file: "packages/streams/src/run/restore.ts",
      intact: "copy.applyRecords(records)",
      broken: "copy.applyRecords(records.slice(0, -1))",
    },
  ],
  /** A streams program writes its state to disk before the transaction is committed to which the state belongs. */
  "keep-state-before-the-transaction": [
    {
      file: "packages/streams/src/run/committer.ts",
      intact: "workedUntilMs = clock.monotonicMs();",
      broken: `workedUntilMs = clock.monotonicMs();
      for (const { change, changelog, end } of logged)
        await state.write([{ ...change, position: { changelog: changelog.id, offset: await end, writtenMs: clock.wallMs() } }]);`,
    },
  ],
  /** The fastest process of a streams program decides which records of the other processes are late. */
  "time-of-the-fastest": [
    {
      file: "packages/streams/src/program/held-topics.ts",
      intact: "return new Map(held.map",
      broken: "return new Map(held.slice(0, 0).map",
    },
  ],
  /** On Kafka, a new owner starts at the last committed offset, although a transaction of the former owner has a later one pending. */
  "fetch-unstable-offsets": [
    {
      file: "packages/client/src/kafka/calls/groups/fetch-offsets.ts",
      intact: "groups: [{ groupId, topics }], requireStable };",
      broken: "groups: [{ groupId, topics }], requireStable: false };",
    },
  ],
  /** On Kafka, a member that has lost its partitions can still commit their offsets in its transaction. */
  "commit-without-generation": [
    {
      file: "packages/client/src/producer/transactions/coordinators/txn-offset-commit.ts",
      intact: "generationId: member?.generation ?? -1,",
      broken: "generationId: -1,",
    },
  ],
  /** The id of a permanently deleted schema can be imported for another one. */
  I1: [
    {
      file: "packages/controller/src/schemas/delete-versions.ts",
      intact: 'entry.write({ case: "deletedSchema", value: { id, fingerprint: schema.fingerprint } });',
      broken: "",
    },
  ],
  /** A node answers from its own copy of the registry, without catching up. */
  I2: [
    {
      file: "packages/broker/src/schemas/schema-store.ts",
      intact: "await this.#options.controllerLink.waitUntilCaughtUp();",
      broken: "true;",
    },
  ],
  /** A schema is registered although its subject has changed since it was checked. */
  I3: [
    {
      file: "packages/controller/src/schemas/register-schema.ts",
      intact: "checkBasis(schemas, subject, basis, schema.references);",
      broken: "",
    },
  ],
  ...remoteSabotages,
  ...incidentSabotages,
  ...linkSabotages,
} satisfies Record<string, readonly Edit[]>;

/** The kinds of faults to inject, where a random mix of all kinds would need too many seeds. */
export const sabotageFaults: Partial<Record<keyof typeof sabotages, NonNullable<SimulationOptions["only"]>>> = {
  P9: ["kill", "emptied disk"],
  P26: ["join and drain"],
  S1: ["failing disk"],
  S7: ["flipped bits"],
  "ignore-a-failed-journal-sync": ["failing journal"],
  "trust-a-torn-journal": ["damaged journal"],
  "keep-the-journal-id": ["isolate", "cut from", "power loss", "kill"],
  // A harmless kind: the processors make the fault themselves, and the next owner of their partitions needs a cluster that works.
  "fetch-unstable-offsets": ["passing topic"],
  "commit-without-generation": ["passing topic"],
  // The removal of a replica raises the leader epoch, and keeps the leader.
  "accept-a-cut-of-another-epoch": ["join and drain"],
};

/** The size of the write journal, where the drawn sizes would need too many seeds. A large journal keeps old entries, a tiny one leaves gaps. */
export const sabotageJournalBytes: Partial<Record<keyof typeof sabotages, number>> = {
  "trust-a-torn-journal": 64 << 20,
  "keep-the-journal-id": 64 << 20,
  "replay-what-was-synced": 64 << 20,
  "acknowledge-across-a-gap": 1024,
  S6: 64 << 20,
};

/** How many members of a group are needed to notice. */
export const sabotageMembers: Partial<Record<keyof typeof sabotages, number>> = { G2: 3, P16: 2 };

/** How many programs that process records exactly once are needed to notice. */
export const sabotageProcessors: Partial<Record<keyof typeof sabotages, number>> = {
  T1: 2,
  "write-late-markers": 2,
  "end-any-transaction": 1,
  "join-any-transaction": 1,
  "commit-offsets-without-the-lease": 1,
  "forget-aborted": 2,
  "fetch-unstable-offsets": 3,
  "commit-without-generation": 3,
};

/** The safety checks of the Kafka transport, those that protect kafkajs, and those that need the late markers of an imitated Kafka. */
export const kafkaSabotages: readonly SabotageName[] = [
  "P27",
  "forward-twice",
  "end-any-transaction",
  "join-any-transaction",
  "commit-offsets-without-the-lease",
  "fetch-unstable-offsets",
  "commit-without-generation",
  "abort-owed-commits",
];

/** How many processes of a streams program are needed to notice. */
export const sabotageStreams: Partial<Record<keyof typeof sabotages, number>> = {
  "restore-without-the-last-change": 3,
  "keep-state-before-the-transaction": 3,
  "time-of-the-fastest": 3,
};

/** How many members of a share group are needed to notice. */
export const sabotageSharers: Partial<Record<keyof typeof sabotages, number>> = {
  J1: 3,
  J2: 3,
  J3: 3,
  J4: 3,
  J5: 3,
  J6: 3,
  J7: 3,
  J8: 3,
  J9: 3,
  J10: 3,
  J11: 3,
  "wait-for-compacted-records": 3,
};

/** How many programs that change schemas are needed to notice. */
export const sabotageRegistrars: Partial<Record<keyof typeof sabotages, number>> = { I1: 3, I2: 3, I3: 3 };

export type SabotageName = keyof typeof sabotages;

export const SABOTAGE_NAMES = Object.keys(sabotages) as SabotageName[];
