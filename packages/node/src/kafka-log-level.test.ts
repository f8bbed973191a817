import { errorName, kafka, pb } from "@ottla/protocol";
import { pino } from "pino";
import { expect, onTestFinished, test } from "vitest";
import { machines, machineSettings, start } from "./cluster.test.kit.ts";
import { ask, KAFKA_PORT } from "./kafka.test.kit.ts";
import type { Settings } from "./node.ts";

const { ALTER_SET, ALTER_DELETE, ALTER_APPEND } = pb.AlterOperation;
const [TOPIC, BROKER_LOGGER] = [2, 8];
type Resource = kafka.IncrementalAlterConfigsRequest["resources"][number];

function loggers(value: string | null, options: { broker?: string; name?: string; configOperation?: number } = {}): Resource {
  const { broker = "1", name = "root", configOperation = ALTER_SET } = options;
  return { resourceType: BROKER_LOGGER, resourceName: broker, configs: [{ name, configOperation, value }] };
}

/** Starts a node whose application gives it a pino logger at the level warn. */
async function startNode(settings: Settings = {}) {
  const [host] = machines();
  const entries: { level: number; part?: string; msg: string }[] = [];
  const logger = pino({ level: "warn" }, { write: (line) => void entries.push(JSON.parse(line)) });
  const config = { ...machineSettings(1), listeners: `PLAINTEXT://node-1:${KAFKA_PORT}`, ...settings };
  let node = await host.clock.run(start(host, config, logger));
  onTestFinished(() => host.clock.run(node.close()));
  return {
    host,
    logger,
    entries,
    async restart(): Promise<void> {
      await host.clock.run(node.close());
      node = await host.clock.run(start(host, config, logger));
    },
    /** The loggers with their levels, or the name of the error. */
    async describe(resourceName = "1"): Promise<string> {
      const resources = [{ resourceType: BROKER_LOGGER, resourceName, configurationKeys: null }];
      const request = { resources, includeSynonyms: true, includeDocumentation: true };
      const [result] = (await ask(host, 1, kafka.apis.describeConfigs, 4, request)).results;
      return result?.errorCode === 0
        ? result.configs.map(({ name, value }) => `${name}=${value}`).join()
        : errorName(result?.errorCode ?? -1);
    },
    async alter(resources: Resource[], validateOnly = false): Promise<string[]> {
      const { responses } = await ask(host, 1, kafka.apis.incrementalAlterConfigs, 1, { resources, validateOnly });
      return responses.map(({ errorCode }) => errorName(errorCode));
    },
  };
}

test("a changed log level applies to the node, its broker and its controller, until the node restarts", async () => {
  const node = await startNode();
  expect(await node.describe()).toBe("root=WARN");
  expect(node.entries.filter(({ level }) => level < 40)).toEqual([]);

  expect(await node.alter([loggers("DEBUG")])).toEqual(["NONE"]);
  expect(await node.describe()).toBe("root=DEBUG");
  expect(node.entries.at(-1)?.msg).toBe("The log level changes from WARN to DEBUG, until the node restarts");
  expect(node.logger.level).toBe("warn");
  // Every part logs something while the node stops.
  await node.restart();
  const verbose = node.entries.filter(({ level }) => level < 40);
  expect(new Set(verbose.map(({ part }) => part))).toEqual(new Set([undefined, "broker", "controller"]));
  expect(verbose.map(({ level }) => level)).toContain(20);
  expect(await node.describe()).toBe("root=WARN");
});

test("a node that was set to a less verbose level drops the entries below it", async () => {
  const node = await startNode();
  await node.alter([loggers("DEBUG")]);
  await node.alter([loggers("ERROR")]);
  node.entries.length = 0;
  await node.restart();
  expect(node.entries.filter(({ level }) => level < 40)).toEqual([]);
});

test("invalid changes get Kafka's errors, and neither they nor a validation change the level", async () => {
  const node = await startNode();
  const twice = { ...loggers("INFO"), configs: [...loggers("INFO").configs, ...loggers("DEBUG").configs] };
  for (const resource of [loggers("debug"), loggers("OFF"), loggers("DEBUG", { name: "kafka.controller" })])
    expect(await node.alter([resource])).toEqual(["INVALID_CONFIG"]);
  for (const resource of [
    loggers(null),
    loggers(null, { configOperation: ALTER_DELETE }),
    loggers("DEBUG", { configOperation: ALTER_APPEND }),
    loggers("DEBUG", { broker: "2" }),
    loggers("DEBUG", { broker: "" }),
    twice,
  ])
    expect(await node.alter([resource])).toEqual(["INVALID_REQUEST"]);
  expect(await node.alter([loggers("INFO"), loggers("DEBUG")])).toEqual(["INVALID_REQUEST", "INVALID_REQUEST"]);
  const replaced = await ask(node.host, 1, kafka.apis.alterConfigs, 2, { resources: [loggers("DEBUG")], validateOnly: false });
  expect(replaced.responses.map(({ errorCode }) => errorName(errorCode))).toEqual(["INVALID_REQUEST"]);
  expect(await node.alter([loggers("DEBUG")], true)).toEqual(["NONE"]);
  expect([await node.describe(), await node.describe("2"), await node.describe("")]).toEqual([
    "root=WARN",
    "INVALID_REQUEST",
    "INVALID_REQUEST",
  ]);
});

test("a request that changes the log level and other settings gets a result for each, in its order", async () => {
  const node = await startNode();
  const topic = { resourceType: TOPIC, resourceName: "unknown", configs: [] };
  expect(await node.alter([loggers("TRACE"), topic, loggers("INFO", { broker: "2" })])).toEqual([
    "NONE",
    "UNKNOWN_TOPIC_OR_PARTITION",
    "INVALID_REQUEST",
  ]);
  expect(await node.describe()).toBe("root=TRACE");
});

test("the loggers of each broker are listed as a resource", async () => {
  const { host } = await startNode();
  const { configResources } = await ask(host, 1, kafka.apis.listConfigResources, 1, { resourceTypes: [BROKER_LOGGER] });
  expect(configResources).toEqual([{ resourceType: BROKER_LOGGER, resourceName: "1" }]);
});

test("a client without permissions on the cluster can neither read nor change the log level", async () => {
  const authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
  const node = await startNode({ "authorizer.class.name": authorizer, "super.users": "User:admin" });
  expect(await node.describe()).toBe("CLUSTER_AUTHORIZATION_FAILED");
  expect(await node.alter([loggers("DEBUG")])).toEqual(["CLUSTER_AUTHORIZATION_FAILED"]);
  expect(node.entries.filter(({ level }) => level < 40)).toEqual([]);
});
