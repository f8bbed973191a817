import type { pb } from "@ottla/protocol";
import { testConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { addressOf } from "./addresses.ts";
import type { BrokerComponents } from "../components.ts";
import type { RequestContext } from "../context.ts";

function broker(nodeId: number): pb.BrokerRecord {
  const endpoints = [
    { listener: "GRPC", host: `ottla-${nodeId}`, port: 9093 },
    { listener: "GRPC", host: "localhost", port: 9000 + nodeId },
    { listener: "NODE", host: `ottla-${nodeId}`, port: 9095 },
  ];
  return { nodeId, endpoints } as unknown as pb.BrokerRecord;
}

test.each([
  ["ottla-1", 9093, { host: "ottla-2", port: 9093 }],
  ["localhost", 9001, { host: "localhost", port: 9002 }],
  ["127.0.0.1", 9001, { host: "localhost", port: 9002 }],
  ["10.1.2.3", 9001, { host: "ottla-2", port: 9093 }],
])(
  "a client that dialled %s:%i gets the other brokers' addresses from the same position in their advertised listeners",
  (host, port, told) => {
    const components = {
      nodeId: 1,
      config: testConfig({
        grpcAdvertisedListeners: [
          { host: "ottla-1", port: 9093 },
          { host: "localhost", port: 9001 },
        ],
      }),
      image: { brokers: new Map([1, 2].map((nodeId) => [nodeId, broker(nodeId)])) },
    } as unknown as BrokerComponents;
    expect(addressOf(components, { listener: "GRPC", dialled: { host, port } } as RequestContext, broker(2))).toEqual(told);
  },
);
