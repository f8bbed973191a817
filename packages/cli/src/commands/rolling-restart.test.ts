import type { ClusterNode } from "@ottla/client";
import { expect, test } from "vitest";
import { whyNotRestarted } from "./rolling-restart.ts";

function nodes(...brokerEpochs: number[]): ClusterNode[] {
  const same = {
    host: "h",
    port: 1,
    rack: "",
    broker: true,
    voter: true,
    fenced: false,
    version: "",
    draining: false,
    shuttingDown: false,
  };
  return brokerEpochs.map((brokerEpoch, at) => ({ ...same, nodeId: at + 1, brokerEpoch, endpoints: [] }));
}

test("a node counts as restarted once that very node has registered anew", () => {
  expect(whyNotRestarted("2", nodes(3, 4, 5), nodes(3, 9, 5))).toBeNull();
  expect(whyNotRestarted("2", nodes(3, 4, 5), nodes(9, 4, 5))).toContain("node 2 has not restarted, because its broker epoch is unchanged");
});

test("if the restart command names nodes by host, any node that has registered again counts as restarted", () => {
  expect(whyNotRestarted("host-b", nodes(3, 4, 5), nodes(3, 9, 5))).toBeNull();
  expect(whyNotRestarted("host-b", nodes(3, 4, 5), nodes(3, 4, 5))).toContain("host-b");
});

test("a node that is no broker registers nowhere: the cluster's health is enough", () => {
  const [first, ...others] = nodes(0, 4);
  if (first === undefined) throw new Error("no node");
  const now = [{ ...first, broker: false }, ...others];
  expect(whyNotRestarted("1", now, now)).toBeNull();
});
