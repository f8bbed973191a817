import { linkProfiles, memoryHost } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { StallDetector, type Waiting } from "./client-watch.ts";
import { kafkaRig } from "./kafka/apis/kafka-client.test.kit.ts";
import { Wire } from "./kafka/wire.test.kit.ts";

const nobody: Waiting = { responses: false, requests: false, shutdown: false };
const others: Waiting = { responses: true, requests: true, shutdown: false };

interface Transfer {
  readonly bytes: number;
  /** So many bytes move at a time, every so many seconds. */
  readonly step: readonly [bytes: number, seconds: number];
  readonly waiting: Waiting;
}

/** @returns after how many seconds the connection is closed; null if the whole message is transferred */
function secondsUntilClosed(message: "request" | "response", { bytes, step: [stepBytes, stepSeconds], waiting }: Transfer): number | null {
  const traffic = { sentBytes: 0, receivedBytes: 0, silentMs: 0, roundTripMs: 0 };
  const arriving = { bytes, received: 0 };
  const detector = new StallDetector({ traffic, arriving: message === "request" ? arriving : null }, 0);
  if (message === "response") detector.answerReady(0, bytes);
  for (let second = 0, moved = 0; moved < bytes; second++, moved = Math.floor(second / stepSeconds) * stepBytes) {
    if (message === "response") traffic.sentBytes = moved;
    else traffic.receivedBytes = arriving.received = moved;
    if (detector.whyStalled(1000 * second, waiting) !== null) return second;
  }
  return null;
}

test.each(["request", "response"] as const)(
  "a %s that takes many minutes on a shared slow link does not close the connection",
  (message) => {
    for (const waiting of [nobody, others]) expect(secondsUntilClosed(message, { bytes: 8 << 20, step: [5000, 1], waiting })).toBeNull();
  },
);

test.each(["request", "response"] as const)("a %s that moves a few bytes now and then, or none, closes the connection", (message) => {
  for (const stepBytes of [0, 100]) {
    expect(secondsUntilClosed(message, { bytes: 8 << 20, step: [stepBytes, 1], waiting: nobody })).toBe(30);
    expect(secondsUntilClosed(message, { bytes: 8 << 20, step: [stepBytes, 1], waiting: others })).toBe(5);
  }
});

test("a client that holds little memory may stall for the full 30 s, even while other clients wait for memory", () => {
  expect(secondsUntilClosed("response", { bytes: 1 << 20, step: [200_000, 20], waiting: others })).toBeNull();
  expect(secondsUntilClosed("request", { bytes: 1000, step: [0, 1], waiting: others })).toBe(30);
});

test("a client on an edge link stays connected while a batch takes it more than 30 s", { tags: "slow" }, async () => {
  const host = memoryHost({ hostName: "broker" });
  const rig = await kafkaRig({ host, batches: 1, valueBytes: 5_000_000, configs: { "max.message.bytes": "6000000" } });
  const from = memoryHost({ beside: host, hostName: "edge" });
  host.network.setFault({ delayMs: linkProfiles.edge.roundTripMs / 2, bytesPerSecond: linkProfiles.edge.bytesPerSecond }, "edge");
  const wire = await Wire.open(rig, { from });
  const topics = [{ topic: "orders", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }];
  await wire.ask(kafka.apis.fetch, 11, { maxWaitMs: 0, minBytes: 1, maxBytes: 50 << 20, topics, forgottenTopicsData: [], rackId: "" }, 1);
  expect((await wire.answer(1)).length).toBeGreaterThan(5_000_000);
  await rig.host.clock.advance(1000);
  expect(wire.ended).toBe(false);
});
