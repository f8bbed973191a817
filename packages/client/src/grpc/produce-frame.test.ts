import { pb } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { produceFrame } from "./produce-frame.ts";

test("a frame of separate parts equals the message that the generated codec writes", async () => {
  const partition = fc.record({
    topicId: fc.uint8Array({ minLength: 16, maxLength: 16 }),
    partition: fc.nat(),
    records: fc.uint8Array({ minLength: 1, maxLength: 40_000, size: "large" }),
  });
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.constantFrom(-1, 0, 1),
      fc.nat(),
      fc.constantFrom("", "payments-1"),
      fc.array(partition, { maxLength: 4 }),
      (correlationId, acks, timeoutMs, transactionalId, partitions) => {
        const request = { correlationId, acks, timeoutMs, transactionalId };
        const frame = Buffer.concat(produceFrame(request, partitions));
        expect(frame.equals(pb.ProduceRequest.encode({ ...request, partitions }))).toBe(true);
      },
    ),
  );
});
