import { expect, test } from "vitest";
import { unreachableBrokerAdvice, duplicateAdvice } from "./check-advice.ts";

const broker = { nodeId: 2, address: "localhost:9193", fenced: false, listeners: [] };

test("a loopback address that is advertised to a remote client is named as the fault", () => {
  expect(unreachableBrokerAdvice(broker, "kafka.example:9093")).toBe(
    "set grpc.advertised.listeners of node 2 to a name that clients can resolve: localhost:9193 is each client's own machine",
  );
  expect(unreachableBrokerAdvice(broker, "localhost:9093")).toContain("check that node 2 listens there (grpc.listeners)");
});

test("two brokers that advertise one address are named", () => {
  const all = [broker, { ...broker, nodeId: 3 }];
  expect(duplicateAdvice(broker, all)?.problem).toBe("broker 3 has registered the same address");
  expect(duplicateAdvice(broker, [broker])).toBeNull();
});
