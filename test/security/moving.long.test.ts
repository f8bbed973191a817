import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla, type OttlaOptions } from "@ottla/client";
import { expect, test } from "vitest";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { run } from "../../packages/cli/src/program.ts";
import { allInSync } from "../rigs/faulty/in-sync.ts";

const withinMs = 120_000;
const [user, password] = ["billing", "correct horse"];

/** Writes records one after the other until `during` has ended. @returns how many were acknowledged */
async function writeDuring(options: OttlaOptions, from: number, during: () => Promise<void>): Promise<number> {
  await using ottla = new Ottla(options);
  const producer = ottla.producer();
  let isOver = false;
  const done = during().finally(() => (isOver = true));
  let next = from;
  while (!isOver) await producer.send("orders", { value: String(next++) });
  await done;
  return next;
}

// docs/operations/security.md, "Secure a running cluster", has the same steps.
test("a cluster under load is secured by two rolling restarts, without an error and without losing a record", async () => {
  const directory = await mkdtemp(join(tmpdir(), "ottla-moving-"));
  const terminal = { interactive: false, write: async () => {}, error: () => {} };
  const nodes = [1, 2, 3].flatMap((nodeId) => ["--node", String(nodeId)]);
  expect(await run(["cert", "create", "--dir", directory, ...nodes], { terminal, env: {}, signal: new AbortController().signal })).toBe(0);

  const certificates = (nodeId: number): Record<string, string> => ({
    "ssl.keystore.location": join(directory, `node-${nodeId}.pem`),
    "ssl.truststore.location": join(directory, "ca.pem"),
  });
  let settings = (_: number): Record<string, string> => ({});
  await using cluster = await ClusterProcesses.start({ directory, settings: (nodeId) => settings(nodeId) });
  const { bootstrap } = cluster;
  const open = { bootstrap };
  const secured = { bootstrap, tls: { ca: await readFile(join(directory, "ca.pem")) }, user, password };
  const restartAll = async (options: OttlaOptions): Promise<void> => {
    await using ottla = new Ottla(options);
    for (const nodeId of cluster.nodeIds) {
      await allInSync(ottla, 3, withinMs);
      await cluster.stopNode(nodeId);
      await cluster.startNode(nodeId);
    }
    await allInSync(ottla, 3, withinMs);
  };
  {
    await using ottla = new Ottla(open);
    await allInSync(ottla, 3, withinMs);
    await ottla.admin().createTopic({ name: "orders", partitions: 1, replicationFactor: 3 });
  }

  settings = (nodeId) => ({
    ...certificates(nodeId),
    listeners: "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0",
    "grpc.security.protocol": "PLAINTEXT",
    "http.security.protocol": "PLAINTEXT",
    "node.security.protocol": "PLAINTEXT",
  });
  const written = await writeDuring(open, 0, () => restartAll(open));
  {
    await using ottla = new Ottla(open);
    await ottla.admin().setPasswords([{ name: user, password }]);
  }
  settings = (nodeId) => ({
    ...certificates(nodeId),
    listeners: "SASL_SSL://127.0.0.1:0",
    "grpc.security.protocol": "SASL_SSL",
    "node.security.protocol": "SSL",
  });
  const total = await writeDuring(secured, written, () => restartAll(secured));

  await using ottla = new Ottla(secured);
  const values: string[] = [];
  for await (const { value } of ottla.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" })) values.push(String(value));
  expect(values).toEqual(Array.from({ length: total }, (_, at) => String(at)));
  await using stranger = new Ottla(open);
  await expect(stranger.connect()).rejects.toMatchObject({ error: "SSL_HANDSHAKE_FAILED" });
  await rm(directory, { recursive: true, force: true });
});
