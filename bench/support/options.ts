import { rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { fetchKafka } from "../../scripts/support/kafka/jars.ts";

export interface BenchOptions {
  readonly rounds: number;
  /** Directory with Kafka's jars; without it Ottla is measured alone. */
  readonly kafkaLibs: string | undefined;
  /** On the file system to be measured; removed at the end. */
  readonly directory: string;
}

/**
 * The same for every benchmark: `--rounds N`, `--directory DIR`, and `--kafka VERSION` to download Kafka, or `--kafka-libs DIR` for its
 * jars.
 */
export async function benchOptions(): Promise<BenchOptions> {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: "3" },
      kafka: { type: "string" },
      "kafka-libs": { type: "string" },
      directory: { type: "string" },
    },
  });
  const directory = await mkdtemp(join(values.directory ?? tmpdir(), "ottla-bench-"));
  // An exit handler has to be synchronous.
  process.once("exit", () => rmSync(directory, { recursive: true, force: true }));
  return {
    rounds: Number(values.rounds),
    kafkaLibs: values.kafka === undefined ? values["kafka-libs"] : fetchKafka(values.kafka),
    directory,
  };
}
