import { errorName, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { kafkaRig, produceOf } from "../../clients/kafka/apis/kafka-client.test.kit.ts";
import { recordingLogger } from "../../clients/kafka/wire.test.kit.ts";
import { batchOf } from "../../partition/partition.test.kit.ts";

type Rig = Awaited<ReturnType<typeof kafkaRig>>;

async function valuesOf({ kafkaClient }: Rig, resourceType: number, resourceName: string, configurationKeys: string[]) {
  const asked = { resources: [{ resourceType, resourceName, configurationKeys }], includeSynonyms: true, includeDocumentation: false };
  const { results } = await kafkaClient.ask(kafka.apis.describeConfigs, 4, asked);
  expect(results.map(({ errorCode }) => errorName(errorCode))).toEqual(["NONE"]);
  return Object.fromEntries(
    results.flatMap(({ configs }) => configs.map(({ name, value, configSource }) => [name, [value, configSource]])),
  );
}

test("DescribeConfigs shows the effective value of settings that the cluster chooses automatically", async () => {
  const rig = await kafkaRig();
  const names = ["default.replication.factor", "min.insync.replicas"];
  expect(await valuesOf(rig, 4, "1", names)).toEqual({ "default.replication.factor": ["1", 5], "min.insync.replicas": ["1", 5] });
});

test("one broker may keep records for longer than the others, and a topic's own time comes before that", async () => {
  const { logger, logged } = recordingLogger();
  const rig = await kafkaRig({ logger });
  rig.controller.commit({ case: "config", value: { resourceType: 4, resource: "", name: "retention.ms", value: "1000" } });
  rig.controller.createTopic("brief", 1, { "retention.ms": "1000" });
  rig.controller.commit({ case: "config", value: { resourceType: 4, resource: "1", name: "log.retention.ms", value: "5000000" } });
  await rig.host.clock.advance(50);
  expect(await valuesOf(rig, 4, "1", ["log.retention.ms"])).toEqual({ "log.retention.ms": ["5000000", 2] });
  const hourOld = rig.host.clock.wallMs() - 3_600_000;
  for (const name of ["orders", "brief"])
    await rig.kafkaClient.ask(
      kafka.apis.produce,
      7,
      produceOf([{ index: 0, records: batchOf(rig.host, { timestamp: hourOld }) }], { name }),
    );
  expect(logged.filter((line) => line.includes("older than retention.ms"))).toEqual([expect.stringContaining("brief")]);
});
