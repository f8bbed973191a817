import { memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { State } from "../state/state.ts";
import { Checkpoints } from "./checkpoints.ts";

test("a renewal replaces the older checkpoint first, so that a crash leaves the newer one", async () => {
  const host = memoryHost();
  await host.disk.makeDirectory("/controller");
  const checkpoints = new Checkpoints(host, "/controller", 1, silentLogger);
  const { digest } = new State();
  const write = (appliedIndex: number): Promise<number> =>
    host.clock.run(checkpoints.write({ appliedIndex, appliedTerm: 1, digest, allFacts: () => [], factsOf: () => [] }));
  for (const index of [1, 2, 3]) await write(index);
  checkpoints.renew();
  // Each write returns the index of the checkpoint that is older afterwards.
  expect([await write(4), await write(4), checkpoints.isRenewing]).toEqual([3, 4, false]);
});
