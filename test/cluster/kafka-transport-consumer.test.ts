import { Ottla } from "@ottla/client";
import { kafka } from "@ottla/protocol";
import { expect, test, vi } from "vitest";
import { cluster } from "./three-nodes.test.kit.ts";

const KAFKA = { bootstrap: "node-1:9092", protocol: "kafka", logger: false } as const;

test("a member of the consumer protocol names the topic that it may not read", async () => {
  await using nodes = await cluster({ "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": "true" });
  const { clock, ottla, program } = nodes;
  await clock.run(ottla.admin().createTopics([{ name: "open" }, { name: "secret" }]));
  await clock.run(ottla.admin().createAcls([{ principal: "User:other", operation: "read", resourceType: "topic", resource: "secret" }]));
  const client = new Ottla({ ...KAFKA, host: program });
  const consumer = client.consumer({ group: "g", topics: ["open", "secret"], groupProtocol: "consumer" });
  await expect(clock.run(consumer.run({ eachRecord: () => {} }))).rejects.toThrow('needs the permission Read on topic "secret"');
  await clock.run(client.close());
});

test("a partition that has to stay at its leader does not keep the others from the replicas in their rack", async () => {
  await using nodes = await cluster({ "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector" }, (nodeId) => ({
    "broker.rack": nodeId === 1 ? "a" : "b",
  }));
  const { clock, ottla, program } = nodes;
  const assignments = [
    [1, 2],
    [1, 3],
  ];
  await clock.run(ottla.admin().createTopic({ name: "t", assignments, configs: { "min.insync.replicas": "1" } }));
  const fetchedFrom = new Set<string>();
  const dial = program.network.dialFramed.bind(program.network);
  vi.spyOn(program.network, "dialFramed").mockImplementation(async (address, options) => {
    const connection = await dial(address, options);
    const send = connection.send.bind(connection);
    vi.spyOn(connection, "send").mockImplementation((frame) => {
      if (kafka.decodeRequestHeader(Buffer.concat(frame)).apiKey === kafka.apis.fetch.key) fetchedFrom.add(address.host);
      return send(frame);
    });
    return connection;
  });
  const client = new Ottla({ ...KAFKA, host: program });
  const consumer = client.consumer({ assign: ["t"], offsetReset: "earliest", rack: "b" });
  consumer.pause();
  await clock.run(consumer.assignment());
  consumer.resume([{ topic: "t", partition: 0 }]);
  void consumer.run({ eachRecord: () => {} });
  await clock.advance(3_000);
  nodes.kill(2);
  await clock.advance(3_000);
  // Both partitions are then due for a fetch at the same moment.
  consumer.pause();
  await clock.advance(2_000);
  consumer.resume();
  await clock.advance(10_000);
  expect([...fetchedFrom]).toEqual(["node-1", "node-2", "node-3"]);
  await clock.run(client.close());
});
