import { createSessionPair, type Logger, memoryHost, type Session, silentLogger } from "@ottla/host";
import { ClusterImage } from "@ottla/metadata";
import { pb, services } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Timeouts } from "../timeouts.ts";
import { AppliedIndex } from "./applied-index.ts";
import { MetadataFollower } from "./metadata-follower.ts";

test("an image that arrives in parts counts as applied only with the last part", async () => {
  const { clock } = memoryHost();
  const applied = new AppliedIndex(new Timeouts(clock), () => {});
  const image = new ClusterImage();
  const [dialled, source] = createSessionPair(services.metadata, {}, {}, { dialling: "broker", accepting: "controller" });
  const fatal: Error[] = [];
  const follower = new MetadataFollower({
    nodeId: 1,
    clock,
    logger: silentLogger,
    image,
    applied,
    attributes: () => ({}),
    roundTripMs: () => 0,
    candidates: () => [{ name: "node 1", nodeId: 1, dial: () => Promise.resolve(dialled) }],
    onLeader: () => {},
    onRefused: (error) => fatal.push(error),
    applyToPartitions: () => Promise.resolve(),
    onFatal: (error) => fatal.push(error),
  });
  follower.start();
  const send = async (part: number, complete: boolean, record: pb.MetadataRecord["record"]): Promise<void> => {
    await source.send([
      pb.MetadataDelta.encode({ snapshot: true, complete, part, index: 9, term: 1, controllerId: 1, records: [{ record }] }),
    ]);
    await clock.advance(10);
  };
  await send(0, false, { case: "cluster", value: { clusterId: "c", voters: [] } });
  expect(applied.value).toBe(0);
  await send(1, true, { case: "topic", value: { topicId: new Uint8Array(16).fill(1), name: "orders" } });
  expect(applied.value).toBe(9);
  expect(image.topicByName("orders")).toBeDefined();
  await clock.run(follower.close());
  expect(fatal).toEqual([]);
});

test("metadata of an old level are not applied, and the broker asks again until the level is raised", async () => {
  const { clock } = memoryHost();
  const image = new ClusterImage();
  const levelsToSend = [9, 15, 16];
  const appliedLevels: number[] = [];
  const follower = new MetadataFollower({
    nodeId: 1,
    clock,
    logger: silentLogger,
    image,
    applied: new AppliedIndex(new Timeouts(clock), () => {}),
    attributes: () => ({}),
    roundTripMs: () => 0,
    candidates: () => [{ name: "node 1", nodeId: 1, dial }],
    onLeader: () => {},
    onRefused: () => {},
    applyToPartitions: async () => void appliedLevels.push(image.metadataVersion),
    onFatal: () => {},
  });
  async function dial(): Promise<Session> {
    const [dialled, source] = createSessionPair(services.metadata, {}, {}, { dialling: "broker", accepting: "controller" });
    const record = { case: "feature", value: { name: "metadata.version", level: levelsToSend.shift() ?? 0 } } as const;
    const position = { index: 9, term: 1, controllerId: 1 };
    await source.send([pb.MetadataDelta.encode({ snapshot: true, complete: true, part: 0, ...position, records: [{ record }] })]);
    return dialled;
  }
  follower.start();
  await clock.advance(2000);
  expect(appliedLevels).toEqual([16]);
  await clock.run(follower.close());
});

test("a stopped broker no longer checks whether its metadata are behind", async () => {
  const { clock } = memoryHost();
  const logged: string[] = [];
  const logger: Logger = { ...silentLogger, info: (_, text) => void logged.push(text) };
  const follower = new MetadataFollower({
    nodeId: 1,
    clock,
    logger,
    image: new ClusterImage(),
    applied: new AppliedIndex(new Timeouts(clock), () => {}),
    attributes: () => ({}),
    roundTripMs: () => 0,
    candidates: () => [],
    onLeader: () => {},
    onRefused: () => {},
    applyToPartitions: () => Promise.resolve(),
    onFatal: () => {},
  });
  await clock.run(follower.close());
  // The last answer of the controllers may come while the broker closes its connections.
  follower.onCommitted(9);
  await clock.advance(60_000);
  expect(logged).toEqual([]);
});
