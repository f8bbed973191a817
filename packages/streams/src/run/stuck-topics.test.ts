import { type Logger, memoryHost, silentLogger } from "@ottla/host";
import { traitsOf } from "@ottla/client/internal";
import { expect, test } from "vitest";
import type { Delivery } from "./delivery.ts";
import { withStuckTopicErrors } from "./stuck-topics.ts";

test.each([
  ["grpc", "ottla topic describe out shows why"],
  ["kafka", "check that its partitions have a leader and min.insync.replicas"],
] as const)("a topic that accepts no records is logged while the program waits for it (%s)", async (protocol, advice) => {
  const { clock } = memoryHost();
  const logged: string[] = [];
  let finishSend = (): void => {};
  const delivery = {
    async commit(work) {
      const send = (topic: string): Promise<[]> =>
        topic === "good" ? Promise.resolve([]) : new Promise((resolve) => (finishSend = () => resolve([])));
      await work(send, send);
    },
  } as Delivery;
  const logger: Logger = { ...silentLogger, error: (_, text) => void logged.push(text) };
  const watched = withStuckTopicErrors(delivery, "p", clock, logger, traitsOf(protocol));
  const committed = watched.commit(async (send) => {
    await send("good", []);
    await send("out", []);
    return [];
  });
  await clock.advance(14_900);
  expect(logged).toEqual([]);
  await clock.advance(60_000);
  expect(logged).toEqual([`the program is blocked, because "out" has accepted no records for 15 s; ${advice}`]);
  finishSend();
  await committed;
});
