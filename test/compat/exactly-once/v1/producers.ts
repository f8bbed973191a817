import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Ottla } from "@ottla/client";
import { kafkaJars } from "../../../rigs/kafka/jars.ts";
import { Driver } from "../../rig/driver.ts";
import { goSteps, isOnPath, LAST_KAFKA_WITH_TRANSACTIONS_V1, python, whyNot } from "../../rig/tools.ts";

export const PARTITIONS = 3;
const jars = kafkaJars(LAST_KAFKA_WITH_TRANSACTIONS_V1);
const beside = (file: string): string => fileURLToPath(new URL(file, import.meta.url));

export interface ClientV1 {
  /** Also its transactional id and its topic. */
  readonly name: string;
  readonly command: readonly string[];
  /** Whether it sends EndTxn again when its connection breaks. */
  readonly retries: boolean;
  whyNot(): string | null;
}

/** The clients with transactions v1. Each has a program that takes one step for each line of its input, and ends at the first error. */
export const clientsV1: readonly ClientV1[] = [
  {
    name: "java-3.9",
    command: ["java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", `${jars}/*`, beside("Steps.java")],
    retries: true,
    whyNot: () => (existsSync(jars) && isOnPath("javac") ? null : "Kafka 3.9 could not be installed (a JDK and Maven are needed)"),
  },
  { name: "librdkafka", command: [python.program, beside("steps.py")], retries: true, whyNot: whyNot.python },
  { name: "kafkajs", command: [process.execPath, beside("steps.mjs")], retries: false, whyNot: () => null },
  { name: "franz-go", command: [goSteps.program], retries: true, whyNot: whyNot.goSteps },
];

export type Step =
  | { readonly op: "begin" | "commit" | "abort" }
  | { readonly op: "write"; readonly partition: number; readonly value: string }
  | { readonly op: "offset"; readonly offset: number };

export class ProducerProgram implements AsyncDisposable {
  readonly #driver: Driver;

  constructor({ command, name }: ClientV1, bootstrap: string) {
    this.#driver = new Driver([...command, bootstrap, name]);
  }

  async take(...steps: Step[]): Promise<void> {
    for (const step of steps) await this.#driver.ask(step);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#driver[Symbol.asyncDispose]();
  }
}

/** The sorted values and the offset that a client's transactions have committed. */
export async function committedBy(ottla: Ottla, { name }: ClientV1): Promise<{ values: string[]; offset: number | undefined }> {
  const values: string[] = [];
  await using consumer = ottla.consumer({ assign: [{ topic: name, offset: "beginning" }], until: "end" });
  for await (const { value } of consumer) values.push(String(value));
  const [committed] = await ottla.admin().fetchGroupOffsets(`${name}-group`, [{ topic: name, partition: 0 }]);
  return { values: values.toSorted(), offset: committed?.offset };
}
