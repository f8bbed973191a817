import { expect, test } from "vitest";
import { PortBlock } from "../../packages/testbed/src/brokers/port-block.ts";
import { freeBasePort, freePorts } from "./ports.ts";

test("a port that was found for a node is given to no other node and to no test cluster, also before the node listens", async () => {
  const found = [...(await freePorts(100)), await freeBasePort(), await freeBasePort()];
  // At most a fifth of the blocks, because other tests need some meanwhile.
  const blocks = await Promise.all(Array.from({ length: 60 }, () => PortBlock.take()));
  try {
    for (const block of blocks) found.push(...(await Promise.all(Array.from({ length: 40 }, () => block.next()))));
  } finally {
    for (const block of blocks) block[Symbol.dispose]();
  }
  expect(new Set(found).size).toBe(found.length);
});
