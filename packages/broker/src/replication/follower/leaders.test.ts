import { memoryHost, sessionRejection, silentLogger } from "@ottla/host";
import { ClusterImage } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { LeaderLinks } from "./leaders.ts";

test("a broker that has not learned of this broker's restart yet is not reported as unreachable", async () => {
  const { clock } = memoryHost();
  const endpoints = [{ listener: "NODE", host: "broker", port: 9095 }];
  const brokers = new Map([2, 3].map((nodeId) => [nodeId, pb.BrokerRecord.create({ nodeId, endpoints })]));
  const links = new LeaderLinks({
    nodeId: 1,
    clock,
    logger: silentLogger,
    image: Object.create(new ClusterImage(), { brokers: { value: brokers } }),
    attributes: () => ({}),
    dialNode: (_address, nodeId) => Promise.reject(sessionRejection(nodeId === 2 ? "STALE_BROKER_EPOCH" : "WRONG_NODE", "Rejected")),
  });
  links.connectToAll(true);
  await clock.advance(100);
  expect(links.unreachedBrokers()).toEqual([3]);
  await clock.run(links.close());
});
