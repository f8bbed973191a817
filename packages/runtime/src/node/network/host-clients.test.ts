import { once } from "node:events";
import net from "node:net";
import { expect, test } from "vitest";
import type { FramedConnection, FramedListenOptions } from "../../network.ts";
import { GrpcNetwork } from "./grpc-network.ts";
import { hostClients } from "./host-clients.ts";

const routes = `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
eth0	00000000	010011AC	0003	0	0	0	00000000	0	0	0
eth0	000011AC	00000000	0001	0	0	0	0000FFFF	0	0	0
`;

test.each([
  ["the container's gateway", "172.17.0.1", true],
  ["the engine's own network", "192.168.65.1", true],
  ["another container", "172.17.0.3", false],
  ["the container itself", "127.0.0.1", false],
  ["an IPv6 address", "fd00::1", false],
  ["a connection that has already gone", "", false],
])("recognizes a client on the container host by its address: %s", (_, remoteHost, expected) => {
  expect(hostClients(routes, ["192.168.65.254"])(remoteHost)).toBe(expected);
});

test.each([
  [true, "localhost"],
  [false, "127.0.0.1"],
])("the dialled address for a client on the container host (%s) is %s", async (isHostClient, host) => {
  const network = new GrpcNetwork(() => Promise.resolve(() => isHostClient));
  const largeFrameBudget = { limit: 100, tryTake: (bytes: number) => bytes, take: (bytes: number) => Promise.resolve(bytes), give() {} };
  const options: FramedListenOptions = {
    maxFrameBytes: 100,
    maxConnections: 1,
    largeFrameBudget,
    describeMalformed: () => "",
    onConnectionLimit() {},
  };
  let accept: (connection: FramedConnection) => void = () => {};
  const accepted = new Promise<FramedConnection>((resolve) => (accept = resolve));
  const listener = await network.listenFramed({ host: "127.0.0.1", port: 0 }, accept, options);
  const client = net.connect(listener.address.port, "127.0.0.1");
  const { local } = await accepted;
  expect(local).toEqual({ host, port: listener.address.port });
  client.destroy();
  await once(client, "close");
  await listener.close(0);
});
