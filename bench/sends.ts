// Sends as services make them: one awaited record at a time, 200 callers that each await theirs, and awaited batches of 1 000. Records of
// 100 bytes without keys. Our client, @platformatic/kafka and kafkajs take turns against one Ottla node, beside NATS
// JetStream with its own client, syncing each write and with its default. The first run downloads the peers, and needs Go for NATS.
// --rounds N  --seconds S: for each figure, after half as long to warm up (3; with 1, three rounds take 80 s)  --partitions N (6)
// --clients LIST: some of ottla,platformatic,kafkajs,nats-always,nats-default  --build DIR: another built copy of this repository
import { join, resolve } from "node:path";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { runFirstSends, runSendLoads, sendLoads } from "./support/loads.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";
import { fetchClients, fetchNats, peersDirectory, startNats } from "./support/send-peers.ts";

const allClients = ["ottla", "platformatic", "kafkajs", "nats-always", "nats-default"];
const repository = join(import.meta.dirname, "..");

fetchClients();

const {
  rounds,
  directory,
  own: options,
} = await benchOptions({ seconds: "3", partitions: "6", clients: allClients.join(","), build: repository });
const build = resolve(options.build);
const clients = options.clients.split(",");
const unknown = clients.find((client) => !allClients.includes(client));
if (unknown !== undefined) throw new Error(`There is no client "${unknown}"; there are: ${allClients.join(", ")}`);
if (clients.some((client) => client.startsWith("nats"))) fetchNats();

console.log(machine());
await using node = await NodeProcess.start({
  dataDir: join(directory, "ottla"),
  launcher: join(build, "packages/cli/bin/ottla.cjs"),
  settings: { "grpc.listeners": "127.0.0.1:0", listeners: "127.0.0.1:0" },
});
const runs: { client: string; rates: number[] }[] = [];
for (let round = 0; round < rounds; round++) for (const client of clients) runs.push({ client, rates: await measure(client, round) });

for (const [at, { name, callers, records }] of [
  ...sendLoads,
  { name: "the first 1,000 awaited sends", callers: 1, records: 1 },
].entries()) {
  const ratesOf = (client: string): number[] => runs.filter((run) => run.client === client).map(({ rates }) => rates[at] ?? Number.NaN);
  for (const client of clients) {
    const rates = ratesOf(client);
    const eachMs = rates.map((rate) => 1_000 / rate);
    console.log(callers * records === 1 ? line(`${name}, ${client}`, eachMs, "ms", 2) : line(`${name}, ${client}`, rates, "records/s"));
  }
  if (clients.includes("ottla"))
    for (const peer of clients) if (peer !== "ottla") console.log(ratio(`${name}, ottla over ${peer}`, ratesOf("ottla"), ratesOf(peer)));
}

/** @returns the records a second of each load */
async function measure(client: string, round: number): Promise<number[]> {
  const topic = `${client}-${round}`;
  if (client.startsWith("nats")) {
    await using nats = await startNats(join(directory, topic), client === "nats-always" ? "always" : null);
    return await runLoads("nats", peersDirectory, nats.address, topic);
  }
  const kafkaAddress = node.kafkaBootstrap.join(",");
  await createKafkaTopic(kafkaAddress, topic, Number(options.partitions), {});
  if (client === "ottla") return runLoads(client, build, node.bootstrap.join(","), topic);
  return runLoads(client, client === "kafkajs" ? repository : peersDirectory, kafkaAddress, topic);
}

async function runLoads(client: string, packages: string, address: string, topic: string): Promise<number[]> {
  const target = { client, packages, address, topic, seconds: options.seconds };
  const reports = [await runSendLoads(target), await runFirstSends(target)];
  return reports.flatMap(({ loads }) => loads.map(({ rate }) => rate));
}
