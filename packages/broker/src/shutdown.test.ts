import { errors, pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { startBroker } from "./broker.test.kit.ts";
import { brokerTwo } from "./clients/kafka/apis/kafka-client.test.kit.ts";

const SHUTDOWN_TIMEOUT_MS = 10_000;

/** A broker with one call in flight, which the controllers never answer: it ends after `callTimeoutMs`. */
async function withCallInFlight(callTimeoutMs: number) {
  const rig = await startBroker({ config: { shutdownTimeoutMs: SHUTDOWN_TIMEOUT_MS } });
  rig.controller.ignored.add("listGroups");
  const client = rig.client();
  await client.startCall("listGroups", { withEmptyId: false }, callTimeoutMs);
  await rig.host.clock.advance(10);
  return { ...rig, client };
}

test("a request in flight is still answered when most of shutdown.timeout.ms has passed", async () => {
  const { broker, client, run } = await withCallInFlight(8000);
  const stopped = broker.shutdown();
  expect(pb.CallResponse.decode(await client.next("call")).errorCode).toBe(errors.REQUEST_TIMED_OUT.code);
  await run(stopped);
});

test("all steps of a stop together take no longer than shutdown.timeout.ms, though neither clients nor controllers answer", async () => {
  const { broker, controller, host, run } = await withCallInFlight(60_000);
  controller.ignored.add("shutdown");
  controller.commit({ case: "broker", value: brokerTwo });
  await host.clock.advance(100);
  const startedMs = host.clock.monotonicMs();
  const deadlineMs = startedMs + SHUTDOWN_TIMEOUT_MS;
  await run(broker.resign(deadlineMs));
  expect(host.clock.monotonicMs()).toBeGreaterThan(startedMs + 1000);
  await run(broker.shutdown(deadlineMs));
  expect(host.clock.monotonicMs()).toBeLessThanOrEqual(deadlineMs);
  expect(host.clock.monotonicMs()).toBeGreaterThan(deadlineMs - 2000);
});
