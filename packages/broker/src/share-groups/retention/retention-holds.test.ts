import { ManualClock, silentLogger } from "@ottla/host";
import { errorFields, pb, ProtocolError, UUID_BYTES, uuidFromBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import type { ControllerLink } from "../../membership/link.ts";
import type { Leader } from "../../partition/leader/leader.ts";
import { RetentionHolds } from "./retention-holds.ts";

const [JOBS, EVENTS] = [new Uint8Array(UUID_BYTES).fill(1), new Uint8Array(UUID_BYTES).fill(2)];
const MINUTE_MS = 60_000;

/** A broker whose controllers know one share group, which reads the topic JOBS. */
function broker() {
  const clock = new ManualClock();
  const controllers = { state: "current" as "current" | "older" | "down", commands: 0 };
  const older = {
    alterConfigs: { resources: [errorFields(new ProtocolError("INVALID_CONFIG", "Topics have no such setting"))] },
    listGroups: { groups: [{ group: "workers", type: pb.GroupType.SHARE }] },
    describeShareOffsets: { partitions: [{ topicId: JOBS }] },
  };
  const current = { listShareTopics: { topicIds: [JOBS] }, readShareBacklogs: { backlogs: [] } };
  const command = async (kind: string): Promise<unknown> => {
    controllers.commands++;
    if (controllers.state === "down") throw new ProtocolError("REQUEST_TIMED_OUT", "No controller answers");
    const reply = new Map(Object.entries<unknown>(controllers.state === "older" ? older : current)).get(kind);
    if (reply === undefined) throw new ProtocolError("UNSUPPORTED_VERSION", `Unknown command ${kind}`);
    return reply;
  };
  const holds = new RetentionHolds({
    clock,
    logger: silentLogger,
    controllerLink: () => ({ command, contact: { throwIfLost() {} } }) as unknown as ControllerLink,
    partitions: () => [],
  });
  const leaderOf = (topicId: Uint8Array, index = 0): Leader => {
    const settings = { hasDefaultRetention: true, retentionMs: 1, delayedJobsUntilMs: -1 };
    return { replica: { topicId: uuidFromBytes(topicId), index, settings } } as unknown as Leader;
  };
  const mayDelete = async (topicId: Uint8Array, index = 0): Promise<boolean> => (await holds.heldFrom(leaderOf(topicId, index), 1)) > 0;
  const keepsJob = (topicId: Uint8Array): Promise<boolean> => holds.keepJobsUntil(leaderOf(topicId), MINUTE_MS);
  return { clock, controllers, mayDelete, keepsJob };
}

test("one request to the controllers serves all partitions that have no share group", async () => {
  const { controllers, mayDelete } = broker();
  for (let partition = 0; partition < 100; partition++) expect(await mayDelete(EVENTS, partition)).toBe(true);
  expect(controllers.commands).toBe(1);
});

test("under an active controller of an older release, only topics with share groups wait for the upgrade", async () => {
  const { controllers, mayDelete } = broker();
  controllers.state = "older";
  expect([await mayDelete(EVENTS), await mayDelete(JOBS)]).toEqual([true, false]);
});

test("under an active controller of an older release, a long delay needs a share group, and without controllers it fails", async () => {
  const { controllers, keepsJob } = broker();
  controllers.state = "older";
  expect([await keepsJob(EVENTS), await keepsJob(JOBS)]).toEqual([false, true]);
  controllers.state = "down";
  await expect(keepsJob(EVENTS)).rejects.toThrow("No controller answers");
});

test("the default retention waits for the controllers however long they are away, since any topic may have got a share group", async () => {
  const { clock, controllers, mayDelete } = broker();
  await mayDelete(EVENTS);
  controllers.state = "down";
  await clock.advance(10 * MINUTE_MS);
  expect(await mayDelete(EVENTS)).toBe(false);
  await clock.advance(24 * 60 * MINUTE_MS);
  expect([await mayDelete(EVENTS), await mayDelete(JOBS)]).toEqual([false, false]);
  controllers.state = "current";
  await clock.advance(MINUTE_MS);
  expect(await mayDelete(EVENTS)).toBe(true);
});
