import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { kafkaJars } from "../rigs/kafka/jars.ts";
import { KafkaCluster } from "../rigs/kafka/kafka-cluster.ts";
import { SMALL_JVM } from "../rigs/kafka/kafka-process.ts";
import { freePorts } from "../rigs/ports.ts";
import { apisListedBy, RECORDED_KAFKA_VERSION, recordedApis } from "./kafka-api-versions.ts";
import { nodesUnderTest } from "./rig/nodes.ts";
import { runTool } from "./rig/run-tool.ts";
import { goVersionGuess, whyNot } from "./rig/tools.ts";

test(
  `a running Kafka ${RECORDED_KAFKA_VERSION} lists the recorded APIs and versions`,
  { timeout: 200_000 },
  async ({ skip, onTestFinished }) => {
    const jars = kafkaJars(RECORDED_KAFKA_VERSION);
    if (!existsSync(jars)) return skip(`Kafka ${RECORDED_KAFKA_VERSION} could not be installed (a JDK and Maven are needed)`);
    const directory = await mkdtemp(join(tmpdir(), "ottla-compat-"));
    onTestFinished(() => rm(directory, { recursive: true, force: true }));
    await using cluster = await KafkaCluster.start(jars, directory, 1, { jvm: SMALL_JVM, ports: await freePorts(2) });
    expect(await apisListedBy(cluster.bootstrap)).toEqual(recordedApis);
  },
);

test("franz-go identifies the broker as Kafka 4.0 or later", async ({ skip }) => {
  const under = nodesUnderTest(1);
  const why = under.whyNot ?? whyNot.goVersionGuess();
  if (why !== null) return skip(why);
  await using nodes = await under.start();
  expect(await runTool([goVersionGuess.program, nodes.bootstrap])).toMatch(/^(at least |between )?v4\.\d/);
});
