import { delay, type Logger, silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

function loggerInto(warnings: string[]): Logger {
  const note = (fields: object, text: string): void => void warnings.push(`${text} ${JSON.stringify(fields)}`);
  const logger: Logger = { ...silentLogger, warn: note, error: note, child: () => logger };
  return logger;
}

test.each([
  ["is a standby over gRPC", 1, "node-1:9093"],
  ["is a standby over Kafka's protocol", 1, "node-1:9092"],
  ["takes over a partition over gRPC", 2, "node-1:9093"],
  ["takes over a partition over Kafka's protocol", 2, "node-1:9092"],
])("a second member of a group that %s logs no warning", async (_, partitions, bootstrap) => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1]);
  await clock.run(nodes.client().admin().createTopic({ name: "orders", partitions }));
  const warnings: string[] = [];
  for (let member = 0; member < 2; member++) {
    const ottla = nodes.client(bootstrap, { logger: loggerInto(warnings) });
    void ottla.consumer({ group: "billing", topics: ["orders"] }).run({ eachRecord() {} });
    await clock.run(delay(clock, 20_500));
  }
  expect(warnings).toEqual([]);
});
