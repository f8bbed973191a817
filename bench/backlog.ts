// How fast kcat reads a backlog from the page cache of one warm node, and the server's CPU time for that. All servers run side by side,
// and take turns. --rounds N  --kafka VERSION  --against COMMIT or the path of a bin/ottla.cjs, several separated by commas
import { join } from "node:path";
import { buildsToCompare, compare } from "./support/builds.ts";
import { cpuSeconds, kafka, ottla, type Subject } from "./support/kafka-subject.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { kcatConsume, kcatProduce, linesOf1KiB } from "./support/librdkafka.ts";
import { benchOptions } from "./support/options.ts";
import { machine } from "./support/report.ts";
import { capture } from "./support/run-ottla.ts";

const RECORDS = 1_000_000;
const WARMUP_READS = 3;
const topic = "backlog";

const { rounds, kafkaLibs, directory, own } = await benchOptions({ against: "" });
console.log(machine());
const servers: (Subject & { name: string })[] = [];
await using _ = { [Symbol.asyncDispose]: async () => void (await Promise.all(servers.map((each) => each[Symbol.asyncDispose]()))) };
for (const { name, launcher } of await buildsToCompare(own.against))
  servers.push({ name, ...(await ottla({ nodes: 1, policy: "os", directory: join(directory, String(servers.length)), launcher })) });
if (kafkaLibs) servers.push({ name: "Kafka", ...(await kafka(kafkaLibs, { nodes: 1, policy: "os", directory })) });

const lines = await linesOf1KiB(join(directory, "lines"), RECORDS);
for (const { bootstrap } of servers) {
  await createKafkaTopic(bootstrap, topic, 6, {}, 1);
  await kcatProduce(bootstrap, topic, lines, RECORDS);
  for (let read = 0; read < WARMUP_READS; read += 1) await kcatConsume(bootstrap, topic, RECORDS);
}
await capture("sync", []);
await compare(servers, rounds, async ({ bootstrap, pids }) => {
  const before = await cpuSeconds(pids);
  const perSecond = await kcatConsume(bootstrap, topic, RECORDS);
  return { "records/s": perSecond, "server CPU µs per record": (1e6 * ((await cpuSeconds(pids)) - before)) / RECORDS };
});
