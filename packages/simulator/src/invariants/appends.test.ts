import { expect, test } from "vitest";
import { ReplicaLog, type WrittenBatch } from "../disk/replica-log.ts";
import { AppendChecks } from "./appends.ts";
import { CommittedMetadata } from "./decisions.ts";
import type { ReplicaInspection } from "./inspection.ts";
import { Ledger } from "./ledger.ts";

const LOG = `${"0".repeat(32)}-0`;

function batch(baseOffset: number, leaderEpoch: number, crc: number): WrittenBatch {
  return {
    path: "/log",
    position: baseOffset,
    sizeBytes: 1,
    baseOffset,
    lastOffset: baseOffset,
    leaderEpoch,
    crc,
    producerId: -1,
    producerEpoch: -1,
    baseSequence: -1,
    lastSequence: -1,
    transaction: null,
    records: [],
    durable: false,
  };
}

/** The checks of two nodes whose replicas assign every batch to the epoch `knownEpoch`. */
function checkedNodes(knownEpoch: number) {
  const logs = new Map([1, 2].map((nodeId) => [nodeId, new ReplicaLog()]));
  const replica: ReplicaInspection = {
    ...{
      log: LOG,
      role: "follower",
      leaderEpoch: 9,
      highWatermark: 0,
      stableOffset: 0,
      startOffset: 0,
      isr: [],
      maximalIsr: [],
      minInSync: 1,
      endOffset: 99,
    },
    epochAt: () => knownEpoch,
    epochStart: () => null,
  };
  const nodes = [1, 2].map((nodeId) => ({
    nodeId,
    running: true,
    startCount: 1,
    brokerEpoch: 1,
    imageIndex: null,
    quorum: null,
    replicas: [replica],
    takeActivity: () => false,
  }));
  const observed = {
    nodes,
    acknowledgesUnsynced: false,
    replicaLog: (nodeId: number) => logs.get(nodeId),
    damaged: () => false,
    gone: () => false,
  };
  const appends = new AppendChecks(new Ledger(observed, new CommittedMetadata(() => {})));
  return {
    appends,
    write(nodeId: number, written: WrittenBatch) {
      logs.get(nodeId)?.batches.push(written);
      appends.onWritten(nodeId, LOG, [written]);
    },
    remove(nodeId: number) {
      appends.onRemoved(LOG, logs.get(nodeId)?.batches.splice(-1) ?? []);
    },
  };
}

test("two replicas must not write different batches at the same offset and epoch (P14)", () => {
  const { write } = checkedNodes(3);
  write(1, batch(0, 3, 111));
  expect(() => write(2, batch(0, 3, 222))).toThrow("P14");
});

test("after a failed write the offset may get another batch, unless another replica has the first one (P14)", () => {
  const { write, remove } = checkedNodes(3);
  write(1, batch(0, 3, 111));
  remove(1);
  write(1, batch(0, 3, 222));
  write(2, batch(0, 3, 222));
  remove(1);
  expect(() => write(1, batch(0, 3, 333))).toThrow("P14");
});

test("a batch must not have an older epoch than the one before it (P1)", () => {
  const { write } = checkedNodes(3);
  write(1, batch(0, 3, 111));
  expect(() => write(1, batch(1, 2, 112))).toThrow("P1");
});

test("a replica must know the epoch of each batch (P12)", () => {
  const { write, appends } = checkedNodes(4);
  write(1, batch(0, 3, 111));
  expect(() => appends.check()).toThrow("P12");
});
