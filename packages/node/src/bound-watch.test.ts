import { type Logger, memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { BoundWatch } from "./bound-watch.ts";

test("the log warns from 80 % on and has an error at the limit, each once an hour, but is silent about a harmless limit", async () => {
  const { clock } = memoryHost();
  const logged: string[] = [];
  const logger: Logger = {
    ...silentLogger,
    warn: (_, text) => void logged.push(`warn: ${text}`),
    error: (_, text) => void logged.push(`error: ${text}`),
  };
  let used = 79;
  const watch = new BoundWatch({
    nodeId: 1,
    clock,
    logger,
    usages: () => [
      { name: "committed_offsets", used, limit: 100 },
      { name: "transactional_ids", used: 100, limit: 100 },
    ],
  });
  const loggedAt = async (count: number, minutes: number): Promise<string[]> => {
    used = count;
    await clock.advance(minutes * 60_000);
    return logged.splice(0);
  };
  expect(await loggedAt(79, 1)).toEqual([]);
  expect(await loggedAt(80, 1)).toEqual([expect.stringMatching(/^warn: The cluster has 80 committed offsets, and its limit is 100\./)]);
  expect(await loggedAt(100, 59)).toEqual([expect.stringMatching(/^error: .*ottla group delete --idle-for/)]);
  expect(await loggedAt(100, 2)).toHaveLength(1);
  watch.close();
});
