import { createSessionPair, DiskError, memoryHost, type MemoryHost, type Session } from "@ottla/host";
import { errorName, pb, services } from "@ottla/protocol";
import { expect, test, vi } from "vitest";
import type { Controller } from "./controller.ts";
import { startController, TestBroker } from "./controller.test.kit.ts";
import { newTopic, registration } from "./commands/decisions.test.kit.ts";

const create = (name: string, topic: Partial<pb.NewTopic> = {}): pb.Command["command"] => ({
  case: "createTopics",
  value: { topics: [newTopic({ name, ...topic })], validateOnly: false },
});

async function oneBroker(
  o: Parameters<typeof startController>[1] = {},
): Promise<{ host: MemoryHost; controller: Controller; broker: TestBroker; fatal: Error[] }> {
  const host = memoryHost();
  const { controller, fatal } = await startController(host, o);
  const broker = new TestBroker(host, controller);
  await broker.join(1);
  return { host, controller, broker, fatal };
}

function dial(controller: Controller, service: string, attributes: Record<string, string>): Session {
  const [dialling, accepting] = createSessionPair(service, attributes, {}, { dialling: "test", accepting: "controller" });
  controller.accept(accepting);
  return dialling;
}

test("a new broker is fenced until it has seen its own registration", async () => {
  const host = memoryHost();
  const { controller } = await startController(host);
  const broker = new TestBroker(host, controller);
  broker.silent = true;
  const { reply } = await broker.run({ case: "register", value: registration(1, 1) });
  if (reply.case === "register") broker.brokerEpoch = reply.value.brokerEpoch;
  await host.clock.advance(300);
  expect(broker.image.brokers.get(1)?.fenced).toBe(true);
  broker.silent = false;
  await host.clock.advance(600);
  expect(broker.image.brokers.get(1)?.fenced).toBe(false);
});

test("a broker is live as soon as it acknowledged its registration, whenever its next heartbeat is", async () => {
  const host = memoryHost();
  const { controller } = await startController(host);
  const broker = new TestBroker(host, controller);
  const began = host.clock.monotonicMs();
  await broker.join(1);
  expect(host.clock.monotonicMs() - began).toBeLessThan(10);
});

test("a broker whose session ends and that accepts no connection is fenced at once, and comes back with the same epoch", async () => {
  const { host, controller, broker } = await oneBroker();
  await broker.run(create("orders"));
  broker.close();
  await host.clock.advance(10);
  const again = new TestBroker(host, controller);
  again.brokerEpoch = broker.brokerEpoch;
  await host.clock.runUntil(() => again.image.index > 0);
  expect(again.image.brokers.get(1)?.fenced).toBe(true);
  await host.clock.advance(600);
  expect(again.image.brokers.get(1)).toMatchObject({ fenced: false, brokerEpoch: broker.brokerEpoch });
  expect(again.image.topicByName("orders")?.partitions[0]).toMatchObject({ leader: 1 });
  expect(again.image.topicByName("orders")?.partitions[0]?.leaderEpoch).toBeGreaterThanOrEqual(2);
});

test("a broker that is slow to answer a connection has its session time to come back", async () => {
  const { host, controller, broker } = await oneBroker();
  const endpoint = { listener: "NODE", host: "localhost", port: 9_195 };
  const other = new TestBroker(host, controller, 2);
  const { reply } = await other.run({ case: "register", value: { ...registration(2, 1), endpoints: [endpoint] } });
  other.brokerEpoch = reply.case === "register" ? reply.value.brokerEpoch : 0;
  await host.clock.runUntil(() => broker.image.brokers.get(2)?.fenced === false);
  host.network.setFault({ delayMs: 300 });
  await host.network.listen(endpoint, [], { maxFrameBytes: 1, maxSessions: 1 });
  other.close();
  await host.clock.advance(2000);
  expect(broker.image.brokers.get(2)?.fenced).toBe(false);
  await host.clock.advance(1000);
  expect(broker.image.brokers.get(2)?.fenced).toBe(true);
});

test("a broker that falls silent on an open session is fenced when its session time is over", async () => {
  const { host, controller, broker } = await oneBroker();
  const watcher = new TestBroker(host, controller, 2);
  broker.silent = true;
  await host.clock.advance(2000);
  expect(watcher.image.brokers.get(1)?.fenced).toBe(false);
  const fencings = () => controller.samples().find(({ name }) => name === "ottla_controller_fencings_total");
  expect(fencings()).toMatchObject({ type: "counter", values: [{ value: 0 }] });
  await host.clock.advance(1000);
  expect(watcher.image.brokers.get(1)?.fenced).toBe(true);
  expect(fencings()).toMatchObject({ type: "counter", values: [{ value: 1 }] });
});

test("a second process with the id of a live broker is refused, and taken once the first is gone", async () => {
  const { host, controller, broker } = await oneBroker();
  const second = new TestBroker(host, controller);
  const refused = await second.run({ case: "register", value: registration(1, 2) });
  expect(errorName(refused.errorCode)).toBe("DUPLICATE_BROKER_REGISTRATION");
  // Its heartbeats tell it from one that has just crashed.
  await host.clock.advance(700);
  const final = await second.run({ case: "register", value: registration(1, 2) });
  expect([errorName(final.errorCode), final.errorMessage]).toEqual([
    "INVALID_REGISTRATION",
    "Cannot register broker 1: another process with node.id=1 runs and sends messages to the controller; give this node another node.id, or stop the other process",
  ]);
  broker.close();
  await host.clock.advance(10);
  await second.join(2);
  expect(second.brokerEpoch).toBeGreaterThan(broker.brokerEpoch);
});

test("topic creation does not wait for a broker that is down", async () => {
  const { host, controller, broker } = await oneBroker();
  const other = new TestBroker(host, controller, 2);
  other.silent = true;
  const { reply } = await other.run({ case: "register", value: registration(2, 1) });
  if (reply.case === "register") other.brokerEpoch = reply.value.brokerEpoch;
  const inSync = async (creation: Promise<pb.CommandReply>, name: string): Promise<number[] | undefined> => {
    const created = await host.clock.run(creation);
    expect(created.reply.case === "createTopics" && created.reply.value.topics[0]?.errorCode).toBe(0);
    return broker.image.topicByName(name)?.partitions[0]?.isr.toSorted();
  };
  other.silent = false;
  await host.clock.runUntil(() => broker.image.brokers.get(2)?.fenced === false);
  other.close();
  await host.clock.advance(10);
  const began = host.clock.monotonicMs();
  expect(await inSync(broker.send(create("meanwhile", { replicationFactor: 2 }), { mayWait: true }), "meanwhile")).toEqual([1]);
  expect(host.clock.monotonicMs() - began).toBeLessThan(100);
});

test("a creation that waits for a broker is answered at once, and its broker is told when it can be decided", async () => {
  const { host, controller, broker } = await oneBroker();
  const other = new TestBroker(host, controller, 2);
  other.silent = true;
  const { reply } = await other.run({ case: "register", value: registration(2, 1) });
  if (reply.case === "register") other.brokerEpoch = reply.value.brokerEpoch;
  const creation = create("orders", { replicationFactor: 2 });
  expect(await broker.run(creation, { sequence: 70, mayWait: true })).toMatchObject({ waiting: true, errorCode: 0, reply: {} });
  const told = (): number[] => broker.replies.flatMap(({ ready }) => ready);
  await host.clock.advance(500);
  expect(told()).toEqual([]);
  other.silent = false;
  await host.clock.runUntil(() => told().length > 0);
  expect(told()).toEqual([70]);
  const created = await broker.run(creation, { sequence: 71, mayWait: true });
  expect(created.reply.case === "createTopics" && created.reply.value.topics[0]?.errorCode).toBe(0);
  expect(broker.image.topicByName("orders")?.partitions[0]?.isr.toSorted()).toEqual([1, 2]);
});

test("the reply to a topic creation waits at most a second for the requesting broker to apply the new topic", async () => {
  const { host, broker } = await oneBroker();
  broker.silent = true;
  const began = host.clock.monotonicMs();
  const reply = await broker.run(create("orders"));
  expect(reply.errorCode).toBe(0);
  expect(host.clock.monotonicMs() - began).toBeGreaterThanOrEqual(1000);
  expect(host.clock.monotonicMs() - began).toBeLessThanOrEqual(1100);
});

test("a command that was sent again on another session happens once", async () => {
  const { host, controller, broker } = await oneBroker();
  const first = await broker.run({ case: "allocateProducerIds", value: { count: 100 } }, { sequence: 50 });
  broker.close();
  const again = new TestBroker(host, controller);
  again.brokerEpoch = broker.brokerEpoch;
  const second = await again.run({ case: "allocateProducerIds", value: { count: 100 } }, { sequence: 50 });
  expect(second).toEqual(first);
});

test("a late command of an earlier session is ignored, because it may have been answered on a newer one", async () => {
  const { host, controller, broker } = await oneBroker();
  const [givenUp, later] = [new TestBroker(host, controller), new TestBroker(host, controller)];
  for (const each of [givenUp, later]) each.brokerEpoch = broker.brokerEpoch;
  givenUp.silent = true;
  const deletion: pb.Command["command"] = { case: "deleteTopics", value: { names: ["orders"], topicIds: [] } };
  const refused = await later.run(deletion, { sequence: 100 });
  expect(refused.reply.case === "deleteTopics" && errorName(refused.reply.value.topics[0]?.errorCode ?? 0)).toBe(
    "UNKNOWN_TOPIC_OR_PARTITION",
  );
  await later.run(create("orders", { replicationFactor: 1 }));
  void givenUp.send(deletion, { sequence: 100 });
  await host.clock.advance(100);
  expect(later.image.topicByName("orders")?.name).toBe("orders");
  expect((await later.run({ case: "describeQuorum", value: {} })).errorCode).toBe(0);
});

test("sessions without a sender, or of a service that controllers do not have, are refused by name", async () => {
  const { controller } = await oneBroker();
  for (const attributes of [{}, { "ottla-node-id": "" }, { "ottla-node-id": "-1" }, { "ottla-node-id": "two" }])
    expect(() => dial(controller, services.metadata, attributes)).toThrow("A session needs ottla-node-id");
  expect(() => dial(controller, services.produce, { "ottla-node-id": "2" })).toThrow("Controllers have no service");
});

test("an invalid message ends only its own session", async () => {
  const { host, controller, broker, fatal } = await oneBroker();
  for (const service of [services.session, services.metadata]) {
    const session = dial(controller, service, { "ottla-node-id": "9" });
    await session.send([new Uint8Array([255, 255, 255])]);
    expect(await host.clock.run(session.closed)).toMatchObject({ kind: "rejected", code: "INVALID_REQUEST" });
  }
  expect((await broker.run(create("orders"))).errorCode).toBe(0);
  expect(fatal).toEqual([]);
});

test(
  "a broker that does not read gets a whole image later, and the controller keeps little in memory for it",
  { tags: "slow" },
  async () => {
    const { host, controller, broker } = await oneBroker();
    const session = dial(controller, services.metadata, { "ottla-node-id": "3" });
    await session.send([pb.MetadataRequest.encode({ appliedIndex: 0 })]);
    await broker.run(create("orders"));
    const replicas = Array.from({ length: 25_000 }, (_, partition) => `${partition}:1`).join(",");
    for (let at = 0; at < 40; at++) {
      const changes = [{ name: "follower.replication.throttled.replicas", operation: 0, value: `${at}:2,${replicas}` }];
      const { reply } = await broker.run({
        case: "alterConfigs",
        value: { resources: [{ type: 2, name: "orders", replace: false, changes }], validateOnly: false },
      });
      if (reply.case === "alterConfigs") expect(reply.value.resources[0]?.errorMessage).toBe("");
    }
    let bytes = 0;
    let snapshots = 0;
    const reader = (async () => {
      for await (const frame of session.frames) {
        bytes += frame.length;
        const { snapshot, part } = pb.MetadataDelta.decode(frame);
        if (snapshot && part === 0) snapshots++;
      }
    })();
    await host.clock.advance(500);
    expect(snapshots).toBeGreaterThan(1);
    expect(bytes).toBeLessThan(7_000_000);
    session.close();
    await host.clock.run(reader);
  },
);

test("on a full disk changes are refused by name, what was appended before waits, and service resumes when there is space", async () => {
  const { host, broker, fatal } = await oneBroker();
  await broker.run(create("orders"));
  const topicId = broker.image.topicByName("orders")?.idBytes ?? new Uint8Array(0);
  const commit = (offset: number): pb.Command["command"] => ({
    case: "commitOffsets",
    value: {
      member: undefined,
      transaction: undefined,
      retentionMs: 0,
      group: "g",
      offsets: [{ topicId, partition: 0, offset, leaderEpoch: -1, metadata: "" }],
    },
  });
  const fetched = async (): Promise<number | undefined> => {
    const { reply } = await broker.run({ case: "fetchOffsets", value: { group: "g", partitions: [{ topicId, partition: 0 }] } });
    return reply.case === "fetchOffsets" ? reply.value.offsets[0]?.offset : undefined;
  };
  await broker.run(commit(1));
  host.disk.fault = (operation, path) =>
    operation === "write" && path.includes("/raft/") ? new DiskError("write", path, "ENOSPC") : undefined;
  const held = broker.send(commit(2), { timeoutMs: 60_000 });
  await host.clock.advance(50);
  const refused = await broker.run(commit(3));
  expect(errorName(refused.errorCode)).toBe("KAFKA_STORAGE_ERROR");
  expect(refused.errorMessage).toContain("/data/controller/raft");
  host.disk.fault = null;
  expect((await host.clock.run(held)).errorCode).toBe(0);
  expect(await fetched()).toBe(2);
  expect((await broker.run(commit(4))).errorCode).toBe(0);
  expect(await fetched()).toBe(4);
  expect(fatal).toEqual([]);
});

test("a controller with an empty log does not found a new cluster if its data directory belongs to a cluster", async () => {
  const host = memoryHost();
  const { fatal } = await startController(host, { clusterId: "known" });
  await host.clock.advance(100);
  expect(fatal.map(({ message }) => message)).toEqual([
    expect.stringContaining("the data directory belongs to a cluster, known, but the controller's log in /data/controller is empty"),
  ]);
});

test("a controller's directory of another cluster is refused and both are named", async () => {
  const { host, controller, broker } = await oneBroker();
  const id = await controller.founded;
  broker.close();
  await host.clock.run(controller.close());
  const { fatal } = await startController(host.restart(), { clusterId: "another" });
  await host.clock.advance(1000);
  expect(fatal[0]?.message).toContain(`it belongs to cluster ${id}, but the data directory belongs to cluster another`);
});

test("a full cluster removes unused offsets by the controller's own clock", async () => {
  const { host, broker } = await oneBroker({ config: { offsetsRetentionMinutes: 1, offsetsMaxCount: 1 } });
  await broker.run(create("orders"));
  const topicId = broker.image.topicByName("orders")?.idBytes ?? new Uint8Array(0);
  await broker.run({
    case: "commitOffsets",
    value: {
      member: undefined,
      transaction: undefined,
      retentionMs: 0,
      group: "g",
      offsets: [{ topicId, partition: 0, offset: 1, leaderEpoch: -1, metadata: "" }],
    },
  });
  const groups = async (): Promise<number> => {
    const { reply } = await broker.run({ case: "listGroups", value: { withEmptyId: false } });
    return reply.case === "listGroups" ? reply.value.groups.length : -1;
  };
  await host.clock.advance(59_000);
  expect(await groups()).toBe(1);
  await host.clock.advance(3000);
  expect(await groups()).toBe(0);
});

test("the controller's metrics count brokers, topics and offsets", async () => {
  const { broker, controller } = await oneBroker();
  await broker.run(create("orders", { partitions: 3 }));
  const values = new Map(controller.samples().map(({ name, values: [first] }) => [name, first && "value" in first ? first.value : null]));
  expect(values.get("kafka_controller_kafkacontroller_globaltopiccount")).toBe(1);
  expect(values.get("kafka_controller_kafkacontroller_globalpartitioncount")).toBe(3);
  expect(values.get("kafka_controller_kafkacontroller_activebrokercount")).toBe(1);
  expect(values.get("kafka_controller_kafkacontroller_offlinepartitionscount")).toBe(0);
});

test("with unclean.leader.election.enable an out-of-sync replica is elected after 10 s, and an event warns of lost records", async () => {
  const { host, controller, broker } = await oneBroker();
  const second = new TestBroker(host, controller, 2);
  await second.join(2);
  const assignments = [{ nodes: [2, 1] }];
  const alone = { name: "min.insync.replicas", value: "1" };
  const lossy = [alone, { name: "unclean.leader.election.enable", value: "true" }];
  await broker.run(create("lossy", { partitions: -1, assignments, configs: lossy }));
  await broker.run(create("safe", { partitions: -1, assignments, configs: [alone] }));
  const partition = (name: string): pb.PartitionRecord | undefined => second.image.topicByName(name)?.partitions[0];
  broker.close();
  await host.clock.runUntil(() => partition("safe")?.isr.length === 1);
  second.close();
  await host.clock.advance(100);
  const back = new TestBroker(host, controller);
  back.brokerEpoch = broker.brokerEpoch;
  const at = (name: string): pb.PartitionRecord | undefined => back.image.topicByName(name)?.partitions[0];
  await host.clock.runUntil(() => back.image.brokers.get(1)?.fenced === false);
  await host.clock.advance(9000);
  expect([at("lossy")?.leader, at("safe")?.leader], "broker 2 may come back").toEqual([-1, -1]);
  await host.clock.advance(2000);
  expect(at("lossy")).toMatchObject({ leader: 1, isr: [1], elr: [], lastEligible: [] });
  expect(at("safe")).toMatchObject({ leader: -1, elr: [2] });
  const { reply } = await back.run({ case: "describeEvents", value: { afterNumber: 0, limit: 0 } });
  const told = reply.case === "describeEvents" ? reply.value.events.filter(({ kind }) => kind === "unclean") : [];
  expect(told.map(({ text }) => text)).toEqual([
    `Broker 1 leads lossy-0 in leader epoch ${at("lossy")?.leaderEpoch}: no broker that was in sync came back in time, and unclean.leader.election.enable is true. Acknowledged records that the new leader lacks may be lost; candidates were [2]`,
  ]);
});

test("a broker with a nearly full disk hands over leadership with an event, and leads again after five seconds with enough space", async () => {
  const { host, controller, broker } = await oneBroker();
  const other = new TestBroker(host, controller, 2);
  await other.join(2);
  await broker.run(create("orders", { replicationFactor: -1, partitions: -1, assignments: [{ nodes: [1, 2] }] }));
  const leader = (): number | undefined => other.image.topicByName("orders")?.partitions[0]?.leader;
  const told = async (): Promise<string[]> => {
    const { reply } = await other.run({ case: "describeEvents", value: { afterNumber: 0, limit: 0 } });
    return reply.case === "describeEvents" ? reply.value.events.flatMap(({ kind, text }) => (kind === "space" ? [text] : [])) : [];
  };
  await host.clock.runUntil(() => leader() === 1);
  broker.lowSpace = { freeBytes: 5, limitBytes: 8 };
  const began = host.clock.monotonicMs();
  await host.clock.runUntil(() => leader() === 2);
  expect(host.clock.monotonicMs() - began).toBeLessThan(600);
  await host.clock.advance(20_000);
  expect(leader()).toBe(2);
  expect(await told()).toEqual([
    "Broker 1 refuses records from clients: the disk of broker 1 has 5 bytes free, and log.min.free.bytes is 8",
  ]);
  broker.lowSpace = undefined;
  await host.clock.advance(4_000);
  expect(leader()).toBe(2);
  await host.clock.runUntil(() => leader() === 1);
  expect((await told()).at(-1)).toBe("The disk of broker 1 has space again: the broker can lead partitions as before");
});

test("a broker with very many damaged logs registers in several entries, between which others are heard", { tags: "slow" }, async () => {
  const { host, controller, broker } = await oneBroker();
  const other = new TestBroker(host, controller, 2);
  await other.join(1);
  const created = await broker.run(create("orders", { partitions: 450, replicationFactor: 2 }));
  const [topic] = created.reply.case === "createTopics" ? created.reply.value.topics : [];
  const topicId = topic?.topicId.slice() ?? new Uint8Array();
  other.close();
  await host.clock.runUntil(() => broker.image.brokers.get(2)?.fenced === true);
  const { index } = broker.image;
  const damaged = Array.from({ length: 450 }, (_, partition) => ({ topicId, partition, kind: 1, lastEpoch: 0, endOffset: 0 }));
  const again = new TestBroker(host, controller, 2);
  const { reply } = await again.run({ case: "register", value: { ...registration(2, 2), damaged } });
  expect(reply).toMatchObject({ case: "register", value: { brokerEpoch: index + 5 } });
});

test("the reports of a process are ignored when it is refused because of another one with the same id", { tags: "slow" }, async () => {
  const { host, controller, broker } = await oneBroker();
  const other = new TestBroker(host, controller, 2);
  await other.join(1);
  await broker.run(create("orders", { partitions: 450, replicationFactor: 2 }));
  other.close();
  await host.clock.runUntil(() => broker.image.brokers.get(2)?.fenced === true);
  const again = new TestBroker(host, controller, 2);
  again.silent = true;
  await again.run({ case: "register", value: registration(2, 2) });
  const foreign = { ...registration(2, 3), directoryId: new Uint8Array(16).fill(9) };
  const { errorCode } = await new TestBroker(host, controller, 2).run({ case: "register", value: foreign });
  expect(errorName(errorCode)).toBe("DUPLICATE_BROKER_REGISTRATION");
  await host.clock.advance(100);
  expect(broker.image.topicByName("orders")?.partitions.filter(({ elr }) => !elr.includes(2))).toEqual([]);
});

test("a command with a number that no record can hold is refused, and the controller goes on", async () => {
  const { host, broker, fatal } = await oneBroker();
  const former = { transactionalId: "billing", producerId: 1, producerEpoch: 2 ** 32 - 1 };
  const { errorCode } = await broker.run({ case: "initProducer", value: { transactionalId: "billing", timeoutMs: 1000, former } });
  expect(errorName(errorCode)).toBe("INVALID_REQUEST");
  await host.clock.advance(1000);
  expect(fatal).toEqual([]);
  expect((await broker.run(create("orders"))).errorCode).toBe(0);
});

test("an unexpected error ends neither the controller nor the session: the command alone is refused", async () => {
  const { host, broker, fatal } = await oneBroker();
  vi.spyOn(host.random, "uuid").mockImplementationOnce(() => {
    throw new TypeError("Cannot read properties of undefined");
  });
  expect(errorName((await broker.run(create("orders"))).errorCode)).toBe("UNKNOWN_SERVER_ERROR");
  expect((await broker.run(create("orders"))).errorCode).toBe(0);
  expect(fatal).toEqual([]);
});
