// Captures what Apache Kafka and its clients really send, as test data of the codec: starts one Kafka node whose clients go through a
// proxy, runs Kafka's own tools, kcat and kafkajs, then asks it everything once more in all versions. Needs Java 25, and kcat if it is to
// take part.
//   npx tsx --conditions=ottla-source scripts/capture-kafka-frames.ts <directory of Kafka's jars> <version of Kafka> [share]
// With "share" it runs the tools of share groups alone (Kafka 4.4 or later), and keeps the other frames that are there.
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { runClients } from "./kafka-frames/clients.ts";
import { Frames } from "./kafka-frames/frames.ts";
import { startKafka } from "./kafka-frames/kafka.ts";
import { openProxy } from "./kafka-frames/proxy.ts";
import { runShareClients } from "./kafka-frames/share-clients.ts";
import { replayInAllVersions } from "./kafka-frames/replay.ts";

const [jars, kafkaVersion, part] = process.argv.slice(2);
if (jars === undefined || kafkaVersion === undefined) throw new Error("Name the directory of Kafka's jars and its version");

const KAFKA_PORT = 6_892;
const PROXY_PORT = 6_992;
const output = join(import.meta.dirname, "../packages/protocol/src/kafka/golden/frames.txt");

const frames = new Frames();
await using kafka = await startKafka({ jars, port: KAFKA_PORT, advertisedPort: PROXY_PORT });
{
  await using _proxy = await openProxy(PROXY_PORT, KAFKA_PORT, frames);
  await kafka.ready(`127.0.0.1:${PROXY_PORT}`);
  await (part === "share" ? runShareClients : runClients)(kafka, `127.0.0.1:${PROXY_PORT}`);
}
if (part !== "share") await replayInAllVersions(KAFKA_PORT, frames);
const made = `Frames of Apache Kafka ${kafkaVersion} and its clients, made by scripts/capture-kafka-frames.ts`;
const isOfShareGroups = (line: string): boolean => /^\w*Share/.test(line);
const before = (await readFile(output, "utf8")).split("\n").filter((line) => line !== "" && isOfShareGroups(line) === (part !== "share"));
const captured = frames
  .text(made)
  .split("\n")
  .filter((line) => line !== "" && (part !== "share" || isOfShareGroups(line) || line.startsWith("#")));
const text = `${(part === "share" ? [...before, ...captured] : [...captured, ...before]).join("\n")}\n`;
await writeFile(output, text);
process.stdout.write(`${frames.count} frames, ${text.length} bytes in ${output}\n`);
