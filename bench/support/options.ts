import { rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { fetchKafka } from "../../test/rigs/kafka/jars.ts";

export interface BenchOptions<Own extends string = never> {
  readonly rounds: number;
  /** Directory with Kafka's jars; without it Ottla is measured alone. */
  readonly kafkaLibs: string | undefined;
  /** On the file system to be measured; removed at the end. */
  readonly directory: string;
  /** The values of the benchmark's own options. */
  readonly own: Readonly<Record<Own, string>>;
}

/**
 * The same for every benchmark: `--rounds N`, `--directory DIR`, and `--kafka VERSION` to download Kafka, or `--kafka-libs DIR` for its
 * jars.
 * @param defaults further options of this benchmark, with their defaults
 */
export async function benchOptions<Own extends string = never>(defaults?: Readonly<Record<Own, string>>): Promise<BenchOptions<Own>> {
  const { values } = parseArgs({
    options: {
      ...Object.fromEntries(Object.keys(defaults ?? {}).map((name) => [name, { type: "string" } as const])),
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
    own: { ...defaults, ...values } as Record<Own, string>,
  };
}
