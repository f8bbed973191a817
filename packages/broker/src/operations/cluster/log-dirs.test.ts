import { DiskError } from "@ottla/host";
import { errors } from "@ottla/protocol";
import { expect, test } from "vitest";
import { startBroker } from "../../broker.test.kit.ts";

test("when the free space cannot be read, the error contains the path and the cause, and the next request works again", async () => {
  const rig = await startBroker();
  const client = rig.client();
  rig.host.disk.fault = (operation, path) => (operation === "space" ? new DiskError("space", path, "EIO") : undefined);
  const failed = await client.call("describeLogDirs", { partitions: [] });
  expect(failed).toMatchObject({ errorCode: errors.KAFKA_STORAGE_ERROR.code, answer: { case: undefined } });
  expect(failed.errorMessage).toMatch(/^The broker could not use its disk: .*\/data\/log.*EIO/);
  rig.host.disk.fault = null;
  const answered = await client.call("describeLogDirs", { partitions: [] });
  expect(answered).toMatchObject({ errorCode: 0, answer: { case: "describeLogDirs", value: { directory: "/data/log", partitions: [] } } });
  expect(rig.fatal).toEqual([]);
});

test("a replica that is being added reports why it is slow: the rate limit of the reassignment, or an unreachable leader", async () => {
  const rig = await startBroker();
  const { controller, host } = rig;
  const topicId = controller.createTopic("t", 1);
  const hindered = async (changes: Parameters<typeof controller.partition>[2]): Promise<string | undefined> => {
    controller.commit({ case: "partition", value: controller.partition(topicId, 0, changes) });
    await host.clock.advance(100);
    const { answer } = await rig.client().call("describeLogDirs", { partitions: [] });
    return answer.case === "describeLogDirs" ? answer.value.partitions[0]?.hindered : undefined;
  };
  const adding = { replicas: [2, 1], isr: [2], leader: 2, leaderBrokerEpoch: 1, adding: [1], addingRate: 1000 };
  expect(await hindered({})).toBe("");
  expect(await hindered({ ...adding, partitionEpoch: 1 })).toMatch(/^broker 2, its leader, cannot be followed: /);
  expect(await hindered({ ...adding, leader: -1, partitionEpoch: 2 })).toBe("the reassignment is throttled to 1000 bytes per second");
});
