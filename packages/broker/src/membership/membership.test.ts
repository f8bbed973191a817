import { createSessionPair, memoryHost, silentLogger } from "@ottla/host";
import { ClusterImage } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { startBroker } from "../broker.test.kit.ts";
import { Timeouts } from "../timeouts.ts";
import { AppliedIndex } from "./applied-index.ts";
import { StandInController } from "./controller.test.kit.ts";
import { MetadataFollower } from "./metadata-follower.ts";
import { checkReachability } from "./reachability.ts";
import { ResponseWatchdog } from "./response-watchdog.ts";

const silent = { receivedBytes: 0, sentBytes: 0, silentMs: Infinity, roundTripMs: 0 };

function broker(nodeId: number, changes: Partial<pb.BrokerRecord> = {}): pb.BrokerRecord {
  const none = new Uint8Array(16);
  const endpoints = [{ listener: "NODE", host: `node-${nodeId}`, port: 9095 }];
  const record = { nodeId, brokerEpoch: 1, incarnation: none, directoryId: none, endpoints, rack: "", fenced: false, shuttingDown: false };
  return {
    ...record,
    version: "",
    metadataVersionMin: 1,
    metadataVersionMax: 1,
    draining: false,
    drainingRate: 0,
    demotion: undefined,
    recovery: undefined,
    ...changes,
  };
}

function imageOf(...records: pb.MetadataRecord["record"][]): ClusterImage {
  const image = new ClusterImage();
  const wrapped = records.map((record) => ({ record }));
  image.apply({ snapshot: true, complete: true, part: 0, index: 1, term: 1, controllerId: 1, records: wrapped });
  return image;
}

test("the broker follows another controller when the metadata from one are more than a second behind", async () => {
  const { clock } = memoryHost();
  const asked: string[] = [];
  const image = new ClusterImage();
  const source = (name: string, nodeId: number) => ({
    name,
    nodeId,
    dial(service: string) {
      asked.push(name);
      return Promise.resolve(createSessionPair(service, {}, {}, { dialling: "broker", accepting: name })[0]);
    },
  });
  const follower = new MetadataFollower({
    nodeId: 1,
    clock,
    logger: silentLogger,
    image,
    applied: new AppliedIndex(new Timeouts(clock), () => {}),
    attributes: () => ({}),
    roundTripMs: () => 0,
    candidates: () => [source("one", 1), source("two", 2)],
    applyToPartitions: () => Promise.resolve(),
    onLeader: () => {},
    onRefused: () => {},
    onFatal: () => {},
  });
  follower.start();
  await clock.advance(10);
  follower.onCommitted(5);
  await clock.advance(999);
  expect(asked).toEqual(["one"]);
  await clock.advance(2);
  expect(asked).toEqual(["one", "two"]);
  await clock.run(follower.close());
});

test("a controller that no longer answers heartbeats is left after a second, and the next one is asked", async () => {
  const controller = new StandInController();
  const rig = await startBroker({ controller });
  const { clock } = rig.host;
  expect(controller.sessions.length).toBe(1);
  await clock.advance(10_000);
  expect(controller.sessions.length).toBe(1);
  controller.deaf = true;
  await clock.advance(1600);
  expect(controller.sessions.length).toBeGreaterThan(1);
  await rig.run(rig.broker.shutdown());
});

test("a broker that is fenced after it was ready reports that it does not serve, and serves again once it is unfenced", async () => {
  const rig = await startBroker();
  expect(rig.broker.health).toEqual({ live: true, serving: true, ready: true, reasons: [] });
  rig.controller.setFenced(true);
  await rig.host.clock.advance(1);
  expect(rig.broker.health).toEqual({
    live: true,
    serving: false,
    ready: false,
    reasons: ["fenced: the controllers have heard nothing from it for too long"],
  });
  rig.controller.setFenced(false);
  await rig.host.clock.advance(1);
  expect(rig.broker.health.ready).toBe(true);
  await rig.run(rig.broker.shutdown());
});

test("time in which this process did not run does not count against the controller", async () => {
  const { clock } = memoryHost();
  const watchdog = new ResponseWatchdog(clock, 500);
  watchdog.requestSent();
  await clock.advance(500);
  expect(watchdog.checkTimedOut(silent)).toBe(false);
  await clock.advance(60_000);
  expect(watchdog.checkTimedOut(silent)).toBe(false);
  await clock.advance(500);
  expect(watchdog.checkTimedOut(silent)).toBe(true);
});

test("the timeout for a controller's response doubles after each miss, up to 8 s, and resets after a timely response", async () => {
  const { clock } = memoryHost();
  const watchdog = new ResponseWatchdog(clock, 500);
  const givenUpAfterMs = async (): Promise<number> => {
    watchdog.restart();
    watchdog.requestSent();
    for (let ms = 500; ; ms += 500) {
      await clock.advance(500);
      if (watchdog.checkTimedOut(silent)) return ms;
    }
  };
  const waits: number[] = [];
  for (let count = 0; count < 5; count++) waits.push(await givenUpAfterMs());
  expect(waits).toEqual([1000, 2000, 4000, 8000, 8000]);
  watchdog.restart();
  watchdog.requestSent();
  await clock.advance(500);
  watchdog.responseReceived();
  expect(await givenUpAfterMs()).toBe(1000);
});

test("the broker warns of a live node that does not answer at its registered address, and names the setting; not of a fenced one", async () => {
  const host = memoryHost({ hostName: "node-1" });
  const two = memoryHost({ beside: host, hostName: "node-2" });
  await two.network.listen({ host: "node-2", port: 9095 }, [], { maxFrameBytes: 1, maxSessions: 1 });
  const image = imageOf(
    { case: "cluster", value: { clusterId: "c", voters: [] } },
    ...[broker(1), broker(2), broker(3), broker(4, { fenced: true })].map((value) => ({ case: "broker", value }) as const),
  );
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) };
  await host.clock.run(
    checkReachability({ host, config: { brokerSessionTimeoutMs: 3000 }, logger, nodeId: 1, image }, new AbortController().signal),
  );
  expect(warnings).toEqual([
    expect.stringMatching(
      /^Node 3 does not answer at node-3:9095, .*; set node.advertised.listeners of node 3, or allow connections to that address from node 1$/,
    ),
  ]);
});
