// Kafka responds to a commit before it writes the markers. Here they come much later than usual, in virtual time.
import { json, Ottla, string, topic } from "@ottla/client";
import { delay, memoryHost, silentLogger } from "@ottla/host";
import { Node, type NodeInspector } from "@ottla/node";
import { globalTable, run, stream } from "@ottla/streams";
import { expect, test } from "vitest";

const MARKER_DELAY_MS = 800;
const bootstrap = "node:9092";
const [visits, names, results] = [topic("visits", string()), topic("names", string()), topic("results", json<string>())];

type Start = (machine: string, program: Parameters<typeof run>[0]) => ReturnType<typeof run>;

/** @returns the values in the topic of results, some time after `scenario` */
async function resultsOf(scenario: (ottla: Ottla, start: Start) => Promise<AsyncDisposable>): Promise<unknown[]> {
  const driver = memoryHost({ seed: 1, hostName: "driver" });
  const machine = (hostName: string) => memoryHost({ seed: hostName.length, beside: driver, hostName });
  const inspector: NodeInspector = { broker: (broker) => void (broker.inspect().markers.delayMs = MARKER_DELAY_MS) };
  const listeners = { listeners: bootstrap, "grpc.listeners": "node:9093", "http.listeners": "", "node.listeners": "node:9095" };
  const config = { ...listeners, "node.id": 1, "data.dir": "/data", "controller.quorum.voters": "1@node:9095" };
  const drive = async (): Promise<unknown[]> => {
    await using _node = await Node.start({ host: machine("node"), config, logger: silentLogger, inspector });
    await using ottla = new Ottla({ bootstrap, protocol: "kafka", host: driver });
    await ottla.admin().createTopics([visits, names, results].map(({ name }) => ({ name, partitions: 1 })));
    const options = { bootstrap, protocol: "kafka", id: "program", stateDirectory: "/state", logger: silentLogger } as const;
    await using _app = await scenario(ottla, (name, program) => run(program, { ...options, host: machine(name) }));
    await delay(driver.clock, 10 * MARKER_DELAY_MS);
    const values: unknown[] = [];
    for await (const { value } of ottla.consumer({ assign: [results], until: "end" })) values.push(value);
    return values;
  };
  return await driver.clock.run(drive());
}

test("a global table has what was committed before the program started", async () => {
  const program = stream(visits)
    .leftJoin(
      globalTable(names),
      (_, { key }) => key,
      (_, name) => name ?? "unknown",
    )
    .to(results);
  const found = await resultsOf(async (ottla, start) => {
    await ottla.producer().send(visits, { key: "a", value: "" });
    await ottla.producer({ transactionalId: "names" }).transaction((tx) => tx.send(names, { key: "a", value: "Ann" }));
    return await start("one", program);
  });
  expect(found).toEqual(["Ann"]);
});

test("a process restores the changes that its predecessor committed last", async () => {
  let onVisit = (): void => {};
  const program = stream(visits)
    .peek(() => onVisit())
    .group()
    .count()
    .to(results.name);
  const found = await resultsOf(async (ottla, start) => {
    const [first, second] = [await start("one", program), await start("other", program)];
    const visited = new Promise<void>((resolve) => (onVisit = resolve));
    await ottla.producer().send(visits, { key: "a", value: "" });
    await visited;
    await first.close();
    await ottla.producer().send(visits, { key: "a", value: "" });
    return second;
  });
  expect(found).toEqual([1, 2]);
});
