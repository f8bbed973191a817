// Whoever shows the cluster's verdict shows the same one.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { nodeHost, silentLogger } from "@ottla/host";
import { Node, type Settings } from "@ottla/node";
import { startCluster } from "@ottla/test";
import { expect, onTestFinished, test } from "vitest";
import { ottla, temporaryDirectory } from "./ottla.ts";

const secured = {
  listeners: "SASL_PLAINTEXT://127.0.0.1:0",
  "sasl.initial.users": "admin=secret,ann=secret",
  "authorizer.class.name": "acl",
  "super.users": "User:admin",
};

async function startNode(settings: Settings) {
  const directory = await temporaryDirectory();
  const host = nodeHost();
  const anyPort = Object.fromEntries(["", "grpc.", "node.", "http."].map((prefix) => [`${prefix}listeners`, "127.0.0.1:0"]));
  const config = { "data.dir": join(directory.path, "data"), ...anyPort, ...secured, ...settings };
  const node = await Node.start({ host, logger: silentLogger, config });
  onTestFinished(async () => {
    await node.close();
    await host.network.close();
    await directory[Symbol.asyncDispose]();
  });
  const passwordFile = join(directory.path, "password");
  await writeFile(passwordFile, "secret");
  const get = (path: string): Promise<Response> =>
    fetch(`http://127.0.0.1:${node.httpAddress?.port}${path}`, { headers: { authorization: `Basic ${btoa("admin:secret")}` } });
  return {
    get,
    statusOverKafka: (user: string) =>
      ottla(["cluster", "status", "--exit-code", "-b", node.kafkaBootstrap.join(), "--user", user, "--password-file", passwordFile]),
    metric: async () => /^ottla_cluster_verdict\{verdict="(.*)"\} 1$/m.exec(await (await get("/metrics")).text())?.[1],
  };
}

test(
  "a healthy cluster is healthy over a Kafka listener and in the metric, but unknown to a user without permissions",
  { tags: "slow" },
  async () => {
    const { statusOverKafka, metric } = await startNode({});
    expect(await statusOverKafka("admin")).toMatchObject({ code: 0, stderr: "", stdout: expect.stringMatching(/^Healthy\n/) });
    const hidden = await statusOverKafka("ann");
    expect(hidden).toMatchObject({ code: 1, stdout: expect.stringMatching(/^Unknown: this user may not see the whole cluster\n/) });
    expect(hidden.stdout).toContain("Controllers: not shown to this user");
    await expect.poll(metric).toBe("healthy");
  },
);

test("a full disk is unhealthy over a Kafka listener and in the metric, and the node stays ready", { tags: "slow" }, async () => {
  const { statusOverKafka, metric, get } = await startNode({ "log.min.free.bytes": String(2 ** 53) });
  expect(await statusOverKafka("admin")).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^Unhealthy: broker 1 is low on disk space/),
  });
  await expect.poll(metric).toBe("unhealthy");
  expect((await get("/readyz")).status).toBe(200);
});

test("on Apache Kafka the verdict is unknown, and a probe still passes", { tags: "slow" }, async () => {
  await using cluster = await startCluster({ imitate: "kafka-3.9" });
  await using client = new Ottla({ bootstrap: cluster.bootstrap });
  expect(await client.admin().describeHealth()).toMatchObject({ verdict: "unknown", healthy: true });
  expect(await ottla(["cluster", "status", "--exit-code", "-b", cluster.bootstrap.join()])).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^Unknown: Kafka's protocol does not report/),
  });
});
