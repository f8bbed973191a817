import { linkProfiles, memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { InFlight } from "./in-flight.ts";

const record = { value: new Uint8Array(10_000) };

test.each(Object.entries(linkProfiles))("a fast input fills the %s link, and no record waits long in the buffer", async (_, link) => {
  const { clock } = memoryHost({ seed: 1 });
  const inFlight = new InFlight(clock);
  const recordMs = (1000 * record.value.length) / link.bytesPerSecond;
  let linkFreeMs = 0;
  let longestWaitMs = 0;
  const startedMs = clock.monotonicMs();
  const produce = async (): Promise<void> => {
    for (let count = 0; count < 3_000; count++) {
      await inFlight.waitForRoom();
      const transfer = inFlight.add(record);
      linkFreeMs = Math.max(linkFreeMs, clock.monotonicMs()) + recordMs;
      const waitMs = linkFreeMs + link.roundTripMs - clock.monotonicMs();
      longestWaitMs = Math.max(longestWaitMs, waitMs);
      clock.after(waitMs, () => inFlight.settle(transfer));
    }
    await inFlight.waitUntilEmpty();
  };
  await clock.run(produce(), 600_000);
  expect(longestWaitMs).toBeLessThan(6_000);
  expect(clock.monotonicMs() - startedMs).toBeLessThan(1.05 * 3_000 * recordMs);
});

test("records that linger for 10 s do not look like a slow link", async () => {
  const { clock } = memoryHost({ seed: 1 });
  const inFlight = new InFlight(clock, { lingerMs: 10_000 });
  const produce = async (): Promise<void> => {
    for (let count = 0; count < 5_000; count++) {
      await inFlight.waitForRoom();
      const transfer = inFlight.add(record);
      clock.after(10_000, () => inFlight.settle(transfer));
    }
  };
  await expect(clock.run(produce(), 50_000)).resolves.toBeUndefined();
});
