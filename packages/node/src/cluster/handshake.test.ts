import { memoryHost, type Attributes } from "@ottla/host";
import { services } from "@ottla/protocol";
import { testConfig } from "@ottla/settings";
import { describe, expect, test } from "vitest";
import { GrpcListeners } from "../listeners/grpc-listeners.ts";
import { NodeListeners } from "../listeners/node-listeners.ts";
import { dialNode } from "./dial.ts";

async function nodeTwo() {
  const host = memoryHost({ hostName: "two" });
  const { network } = host;
  const config = testConfig({ nodeId: 2, nodeListeners: [{ host: "two", port: 9095 }], grpcListeners: [{ host: "two", port: 9093 }] });
  const clients = new GrpcListeners(
    config,
    host,
    () => nodes.name,
    { onForeignProtocol() {}, onFailed() {} },
    () => true,
  );
  const warnings: string[] = [];
  const nodes = new NodeListeners({
    formerCluster: { onListening() {}, onCalled() {} },
    config,
    network,
    processId: "this",
    clusterId: () => "cluster-a",
    clientAddresses: () => clients.bootstrap,
    onOtherCluster: (_, text) => void warnings.push(text),
    onUnsecuredPeer() {},
    onFailed() {},
  });
  await nodes.open();
  await clients.open();
  const one = memoryHost({ beside: host, hostName: "one" });
  const dial = (attributes: Attributes, expected: number | null = 2, service: string = services.raft, port = 9095) =>
    one.clock.run(
      dialNode(
        { ...one, processId: "other", tls: null },
        { host: "two", port },
        expected,
        service,
        { "ottla-node-id": "1", ...attributes },
        new AbortController().signal,
      ),
    );
  return { nodes, clients, dial, one, warnings };
}

describe("a node that is dialled", () => {
  test("accepts nodes of its cluster, and nodes that do not know their cluster yet", async () => {
    const { nodes, dial } = await nodeTwo();
    nodes.serve([{ name: services.raft, accept: () => ({ "ottla-directory-id": "d" }) }]);
    for (const attributes of [{ "ottla-cluster-id": "cluster-a" }, {}]) {
      const session = await dial(attributes, null);
      expect(session.attributes).toEqual({
        "ottla-protocol": "1",
        "ottla-node-id": "2",
        "ottla-cluster-id": "cluster-a",
        "ottla-directory-id": "d",
      });
    }
  });

  test("asks clients to try again while it starts", async () => {
    const { dial } = await nodeTwo();
    await expect(dial({})).rejects.toMatchObject({ reason: { code: "BROKER_NOT_AVAILABLE" } });
  });

  test.each<[string, Attributes, number | null, string, string]>([
    ["another node is expected", {}, 3, "WRONG_NODE", "Node 2 is at two:9095, not node 3; correct the address of node 3"],
    [
      "another cluster",
      { "ottla-cluster-id": "cluster-b" },
      2,
      "INCONSISTENT_CLUSTER_ID",
      "cluster cluster-a, the dialling node 1 to cluster cluster-b",
    ],
    [
      "a protocol of the future",
      { "ottla-protocol": "2-3" },
      2,
      "UNSUPPORTED_PROTOCOL",
      "speaks versions 1-1 of the protocol between nodes, but the dialling node speaks versions 2-3",
    ],
    ["no protocol", { "ottla-protocol": "" }, 2, "UNSUPPORTED_PROTOCOL", "run releases that have a protocol version in common"],
    [
      "its own id",
      { "ottla-node-id": "2" },
      null,
      "INVALID_REGISTRATION",
      "Another process with node.id=2 runs at two:9095; give this node",
    ],
    [
      "itself",
      { "ottla-node-id": "2", "ottla-process": "this" },
      null,
      "WRONG_NODE",
      "two:9095 is its own address; remove it from the addresses that this node dials",
    ],
    ["no id", { "ottla-node-id": "x" }, 2, "INVALID_REQUEST", "needs the dialling node's id in ottla-node-id"],
  ])("refuses by name: %s", async (_, attributes, expected, code, text) => {
    const { nodes, dial } = await nodeTwo();
    let heard = 0;
    nodes.serve([{ name: services.raft, accept: () => ({ heard: String((heard += 1)) }) }]);
    const refused = dial(attributes, expected);
    await expect(refused).rejects.toMatchObject({ reason: { kind: "rejected", code } });
    await expect(refused).rejects.toThrow(text);
    expect(heard).toBe(0);
  });

  test("warns once when another cluster takes it for its own node, as after it lost its disk and founded a cluster alone", async () => {
    const { dial, warnings } = await nodeTwo();
    await expect(dial({ "ottla-cluster-id": "cluster-b" }, null)).rejects.toThrow("cluster-b");
    expect(warnings).toEqual([]);
    for (let attempt = 0; attempt < 3; attempt++) await expect(dial({ "ottla-cluster-id": "cluster-b" }, 2)).rejects.toThrow("cluster-b");
    expect(warnings).toEqual([
      expect.stringMatching(
        /if node 2 lost its data directory and founded a cluster of its own, .* start it with controller.quorum.bootstrap.servers$/,
      ),
    ]);
  });
});

describe("the wrong listener", () => {
  test.each([services.produce, services.fetch, services.call])(
    "%s is rejected at the node listener, and the error names the listener for clients",
    async (service) => {
      const { dial } = await nodeTwo();
      await expect(dial({}, 2, service)).rejects.toThrow(
        "This is the listener of node 2 for other nodes (node.listeners); its listener for clients (grpc.listeners) is two:9093",
      );
    },
  );

  test.each([services.raft, services.session, services.metadata, services.replication])(
    "%s is refused at a listener for clients",
    async (service) => {
      const { dial } = await nodeTwo();
      await expect(dial({}, 2, service, 9093)).rejects.toThrow(
        "This is the listener of node 2 for clients (grpc.listeners); its listener for other nodes (node.listeners) is two:9095",
      );
    },
  );

  test("a server that is no listener of a node is named, with the setting to correct", async () => {
    const { dial, one } = await nodeTwo();
    await one.network.listen({ host: "one", port: 7 }, [], { maxFrameBytes: 1, maxSessions: 1 });
    const dialled = dialNode(
      { ...one, processId: "other", tls: null },
      { host: "one", port: 7 },
      2,
      services.raft,
      { "ottla-node-id": "1" },
      new AbortController().signal,
    );
    await expect(dialled).rejects.toThrow("one:7 is not a listener for nodes; use the node.listeners address of node 2");
    await expect(dial({}, 2, services.raft, 8)).rejects.toMatchObject({ reason: { kind: "refused" } });
  });

  test("dialling a peer that does not respond times out after two seconds", async () => {
    const { dial, one } = await nodeTwo();
    one.network.setFault({ stalled: true });
    await expect(dial({})).rejects.toMatchObject({ reason: { kind: "timeout" } });
    expect(one.clock.monotonicMs()).toBe(2000);
  });
});
