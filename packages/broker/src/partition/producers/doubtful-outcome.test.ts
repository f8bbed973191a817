import { memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { skipLostOffsets } from "../follower/realign.ts";
import { batchOf, beginTransaction, endTransaction, openRig } from "../partition.test.kit.ts";

test.each([
  { isOpen: true, accepted: true },
  { isOpen: true, accepted: false },
  { isOpen: false, accepted: true },
])("a replica reports a transaction that is open at a gap, also when it reads its log again (%o)", async ({ isOpen, accepted }) => {
  const errors: unknown[] = [];
  const logger = { ...silentLogger, error: (_: unknown, message?: string) => errors.push(message) };
  const expected = isOpen ? [expect.stringMatching(/producer 5 at offset 0 .* may get another outcome .* offsets 1 to 4/)] : [];
  const rig = await openRig(memoryHost(), { logger });
  await beginTransaction(rig, 1);
  if (!isOpen) await endTransaction(rig, 1, false);
  const { replica } = rig.partition.requireLeader();
  const gap = { from: replica.log.endOffset, until: 5, epochs: [], accepted };
  await rig.run(skipLostOffsets(replica, gap, { leader: 2, epoch: 3, topicId: new Uint8Array(16) }));
  expect.soft(errors.splice(0)).toEqual(expected);

  replica.log.append(batchOf(rig.host), 3);
  await rig.run(replica.log.flush());
  await openRig(rig.host.restart(), { logger });
  expect(errors).toEqual(expected);
});
