import * as fc from "fast-check";
import { test } from "vitest";
import { KeyedLog } from "./keyed-log.test.kit.ts";

type Step =
  | {
      readonly kind: "append";
      readonly keys: readonly number[];
      readonly deletes: boolean;
      readonly newEpoch: boolean;
      readonly gzip: boolean;
    }
  | { readonly kind: "compact"; readonly expired: boolean; readonly keys: number }
  | { readonly kind: "truncate" | "delete"; readonly where: number }
  | { readonly kind: "flush" | "stop" | "kill" | "power" };

const where = fc.double({ min: 0, max: 1, noNaN: true });
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({
      kind: fc.constant("append" as const),
      keys: fc.array(fc.nat(6), { minLength: 1, maxLength: 6 }),
      deletes: fc.boolean(),
      newEpoch: fc.boolean(),
      gzip: fc.boolean(),
    }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("compact" as const), expired: fc.boolean(), keys: fc.constantFrom(12, 1_000) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constantFrom("truncate" as const, "delete" as const), where }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constantFrom("flush" as const, "stop" as const, "kill" as const, "power" as const) }) },
);

async function take(keyed: KeyedLog, step: Step, n: number): Promise<void> {
  const { log } = keyed;
  switch (step.kind) {
    case "append": {
      const records = step.keys.map((key, at) => [`k${key}`, step.deletes && at === 0 ? null : `value ${n}.${at}`] as const);
      return keyed.append(records, Math.max(log.lastEpoch, 1) + (step.newEpoch ? 1 : 0), step.gzip ? "gzip" : "none");
    }
    case "compact":
      await keyed.compact({ deleteRetentionMs: step.expired ? 0 : 86_400_000, mapBytes: 24 * step.keys });
      return;
    case "truncate": {
      // Only records that are not committed are truncated, and only committed ones are compacted.
      const least = Math.max(log.startOffset, log.sparseTo);
      return keyed.truncateTo(least + Math.floor(step.where * (log.endOffset - least)));
    }
    case "delete":
      return keyed.rig.run(log.deleteRecordsTo(log.startOffset + Math.floor(step.where * (log.durableOffset - log.startOffset))));
    case "flush":
      return keyed.flush();
    case "stop":
      return keyed.stop();
    case "kill":
    case "power":
      keyed.durable = log.durableOffset;
      return keyed.crash(step.kind === "kill" ? "all" : "random");
  }
}

test(
  "after any sequence of appends, compactions, truncations and crashes no latest value is lost and no deleted one is back",
  { tags: "slow" },
  async () => {
    await fc.assert(
      fc.property(fc.array(step, { minLength: 10, maxLength: 80 }), fc.integer({ min: 1, max: 1_000_000 }), async (steps, seed) => {
        const keyed = new KeyedLog(seed, { segmentBytes: 400 });
        await keyed.open();
        for (const [n, one] of steps.entries()) await take(keyed, one, n);
        await keyed.check();
      }),
      { numRuns: 2_000 / Number(process.env["SWEEP_STRIDE"]) },
    );
  },
);
