import { expect, test } from "vitest";
import { delay } from "@ottla/host";
import { batchOf, contentOf, Rig } from "./rig.test.kit.ts";

const size = 70;
const os = { flush: { kind: "os" } } as const;

// In the second case a segment has two batches, so that earlier segments are unsynced when the log is truncated.
test.each([
  ["one file", 1 << 20],
  ["several files", 2 * size],
])("truncating a log that was never synced causes no damage after a power failure (%s)", { tags: "slow" }, async (_, segmentBytes) => {
  for (const keep of ["none", "random", "all"] as const) {
    for (let cut = 0; cut <= 7; cut++) {
      const rig = new Rig(cut + 1);
      const log = await rig.openLog(await rig.open(), "t-0", { ...os, segmentBytes });
      for (let at = 0; at < 8; at++) {
        log.append(batchOf(`v${at}`), 0);
        await rig.run(log.whenWritten(at + 1));
      }
      expect(log.durableOffset).toBeLessThan(8);
      await rig.run(log.truncateTo(cut));
      const promised = log.durableOffset;
      const content = await contentOf(rig, log);
      log.append(batchOf("w"), 1);
      await rig.run(log.whenWritten(cut + 1));
      rig.restart(keep);
      const found = await rig.openLog(await rig.open(), "t-0", { ...os, segmentBytes });
      expect([found.damagedRanges, found.recovery.damaged], `${keep} kept, cut at ${cut}`).toEqual([[], false]);
      expect(found.endOffset).toBeGreaterThanOrEqual(promised);
      expect((await contentOf(rig, found)).slice(0, promised)).toEqual(content.slice(0, promised));
    }
  }
});

test("a sync that is requested during a truncation does not make the removed offsets durable", { tags: "slow" }, async () => {
  for (let afterMs = 0; afterMs < 12; afterMs += 0.5) {
    const rig = new Rig();
    const log = await rig.openLog(await rig.open(), "t-0", os);
    for (const label of ["a", "b", "c"]) log.append(batchOf(label), 0);
    await rig.host.clock.advance(100);
    rig.disk.latencyMs = 1;
    const flushed = delay(rig.host.clock, afterMs).then(() => log.flush());
    await rig.run(Promise.all([log.truncateTo(2), flushed]));
    await rig.host.clock.advance(100);
    expect(log.durableOffset, `after ${afterMs} ms`).toBe(2);
  }
});
