import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { type Logger, nodeHost, NetworkError } from "@ottla/host";
import { Node, type Settings } from "@ottla/node";
import { services } from "@ottla/protocol";
import { expect, test } from "vitest";
import { TestAuthority } from "../../packages/runtime/src/node/network/tls/certificates.test.kit.ts";
import { dialNode } from "../../packages/node/src/cluster/dial.ts";
import type { NodeTls } from "../../packages/node/src/tls/listener-security.ts";
import { freePorts } from "../rigs/ports.ts";
import { CertificateFiles } from "./secured-node.test.kit.ts";

const IDS = [1, 2, 3] as const;

/** Collects warnings and errors. */
function listener(): { warnings: string[]; logger: Logger } {
  const warnings: string[] = [];
  const keep = (_: object, text: string): void => void warnings.push(text);
  const logger: Logger = { debug() {}, info() {}, warn: keep, error: keep, child: () => logger };
  return { warnings, logger };
}

async function openCluster() {
  const files = await CertificateFiles.create();
  const ports = await freePorts(6);
  const nodes = new Map<number, Node>();
  const { warnings, logger } = listener();
  const [, , , first = 0] = ports;
  return {
    files,
    warnings,
    nodePorts: ports.slice(0, 3),
    bootstrap: [`127.0.0.1:${first}`, ...ports.slice(4).map((port) => `127.0.0.1:${port}`)],
    async start(id: number, settings: Settings): Promise<void> {
      const config = {
        "node.id": id,
        "data.dir": join(files.directory, `data-${id}`),
        "controller.quorum.voters": IDS.map((each) => `${each}@127.0.0.1:${ports[each - 1]}`).join(","),
        "grpc.listeners": `127.0.0.1:${ports[id + 2]}`,
        "http.listeners": "",
        ...settings,
      };
      nodes.set(id, await Node.start({ config, logger }));
    },
    async stop(id: number): Promise<void> {
      await nodes.get(id)?.close();
      nodes.delete(id);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all([...nodes.values()].map((node) => node.close()));
      await files[Symbol.asyncDispose]();
    },
  };
}

type Cluster = Awaited<ReturnType<typeof openCluster>>;

async function certificateOf({ files }: Cluster, id: number): Promise<Settings> {
  return { "ssl.keystore.location": await files.ofNode(id), "ssl.truststore.location": files.trusted };
}

test("three nodes know each other by their certificates, and refuse whoever has none", async () => {
  await using cluster = await openCluster();
  await Promise.all(IDS.map(async (id) => cluster.start(id, { ...(await certificateOf(cluster, id)), "node.security.protocol": "SSL" })));
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await ottla.admin().createTopic({ name: "orders", partitions: 3, replicationFactor: 3 });
  expect(await ottla.producer().send("orders", { value: "first", partition: 0 })).toMatchObject({ offset: 0 });

  const { network } = nodeHost();
  const [port = 0] = cluster.nodePorts;
  const dial = async (certificate: string | null, id: number, service: string = services.session): Promise<unknown> => {
    const pem = certificate === null ? "" : await readFile(certificate, "utf8");
    const keys = { ca: cluster.files.authority.cert, ...(pem === "" ? {} : { cert: pem, key: pem }) };
    return network
      .dial({ host: "127.0.0.1", port }, service, {
        attributes: { "ottla-protocol": "1-1", "ottla-node-id": String(id), "ottla-process": "stranger" },
        maxFrameBytes: 1 << 20,
        signal: AbortSignal.timeout(20_000),
        tls: { keys: () => keys },
      })
      .then(
        () => "accepted",
        (error: unknown) => (error instanceof NetworkError ? error.reason : error),
      );
  };
  expect(await dial(null, 9)).toMatchObject({ code: "TLS_FAILED" });
  const client = await cluster.files.write("alice", { subject: "CN=alice", names: ["alice.example"] });
  expect(await dial(client, 9)).toMatchObject({
    code: "CLUSTER_AUTHORIZATION_FAILED",
    message: expect.stringContaining("belongs to no node"),
  });
  const other = await cluster.files.ofNode(7);
  expect(await dial(other, 9)).toMatchObject({ message: expect.stringContaining("belongs to node 7") });
  const names = ["127.0.0.1", "urn:ottla:node:8", "urn:ottla:role:broker"];
  const broker = await cluster.files.write("node-8", { subject: "CN=node-8", names });
  expect(await dial(broker, 8, services.raft)).toMatchObject({
    code: "CLUSTER_AUTHORIZATION_FAILED",
    message: expect.stringContaining("belongs to a broker, but a controller's certificate is required"),
  });
  // Past the certificate: only a real broker says what the rest of the handshake needs.
  expect(await dial(broker, 8)).not.toMatchObject({ code: "CLUSTER_AUTHORIZATION_FAILED" });
  await network.close();
  expect(cluster.warnings.filter((text) => text.includes("presents no certificate"))).toHaveLength(1);
});

test("a node whose certificate the others refuse says so in its own log", async () => {
  await using cluster = await openCluster();
  const own = { "controller.quorum.voters": `1@127.0.0.1:${cluster.nodePorts[0]}`, "node.security.protocol": "SSL" };
  await cluster.start(1, { ...(await certificateOf(cluster, 1)), ...own });
  const foreign = await (await TestAuthority.create()).issue({ names: ["127.0.0.1", "urn:ottla:node:2"] });
  const warnings: string[] = [];
  const tls: NodeTls = {
    dial: { keys: () => ({ ...foreign, ca: cluster.files.authority.cert }) },
    required: true,
    warn: (_kind, _fields, text) => void warnings.push(text),
  };
  const { network, clock } = nodeHost();
  const [port = 0] = cluster.nodePorts;
  const dialled = dialNode(
    { network, clock, processId: "2", tls },
    { host: "127.0.0.1", port },
    1,
    services.session,
    {},
    AbortSignal.timeout(20_000),
  );
  await expect(dialled).rejects.toMatchObject({ reason: { code: "TLS_FAILED" } });
  await network.close();
  expect(warnings).toEqual([
    expect.stringMatching(/refuses the certificate of this side.*; this node cannot reach it until that is fixed$/),
  ]);
});

test("a broker-only node joins and replicates with a certificate that has only the broker role", async () => {
  await using cluster = await openCluster();
  const own = { "controller.quorum.voters": `1@127.0.0.1:${cluster.nodePorts[0]}`, "node.security.protocol": "SSL" };
  const names = ["127.0.0.1", "urn:ottla:node:2", "urn:ottla:role:broker"];
  const broker = await cluster.files.write("node-2", { subject: "CN=node-2", names });
  await cluster.start(1, { ...(await certificateOf(cluster, 1)), ...own });
  await cluster.start(2, {
    ...own,
    "process.roles": "broker",
    "node.listeners": `127.0.0.1:${cluster.nodePorts[1]}`,
    "ssl.keystore.location": broker,
    "ssl.truststore.location": cluster.files.trusted,
  });
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap.slice(0, 2) });
  await ottla.admin().createTopic({ name: "orders", partitions: 2, replicationFactor: 2 });
  for (const partition of [0, 1]) expect(await ottla.producer().send("orders", { value: "both", partition })).toMatchObject({ offset: 0 });
});

test("a running cluster switches to TLS between nodes in two rolling restarts, while records are written", async () => {
  await using cluster = await openCluster();
  await Promise.all(IDS.map((id) => cluster.start(id, {})));
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await ottla.admin().createTopic({ name: "orders", partitions: 1, replicationFactor: 3 });
  const producer = ottla.producer();
  let sent = 0;
  const send = async (): Promise<void> => {
    expect(await producer.send("orders", { value: String(sent) })).toMatchObject({ offset: sent });
    sent++;
  };
  await send();
  for (const protocol of ["PLAINTEXT", "SSL"]) {
    for (const id of IDS) {
      await cluster.stop(id);
      await send();
      await cluster.start(id, { ...(await certificateOf(cluster, id)), "node.security.protocol": protocol });
      await send();
    }
  }
  expect(sent).toBe(13);
  expect(cluster.warnings.filter((text) => /certificate|TLS/.test(text))).toEqual([]);
});
