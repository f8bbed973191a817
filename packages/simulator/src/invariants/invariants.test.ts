import { expect, test } from "vitest";
import { Invariants } from "./invariants.ts";

const LOG = `${"0".repeat(32)}-0`;

test("a partition without writes since an unclean election has an open transaction only if its leader has one", () => {
  const replica = { log: LOG, role: "leader", stableOffset: 33 };
  const invariants = new Invariants({ nodes: [{ nodeId: 1, replicas: [replica] }] } as never, () => 0);
  invariants.metadata.partitions.set(LOG, { record: { leader: 1 } } as never);
  expect(invariants.undecidedLogs()).toEqual([]);
  invariants.committedLogs.get(LOG)!.loseFrom(33, 2);
  expect(invariants.undecidedLogs()).toEqual([]);
  replica.stableOffset = 32;
  expect(invariants.undecidedLogs()).toEqual([LOG]);
  Object.assign(replica, { role: "follower", stableOffset: 33 });
  expect(invariants.undecidedLogs()).toEqual([LOG]);
});
