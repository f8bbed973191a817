import type { Ottla } from "@ottla/client";
import type { Input } from "./input.ts";
import type { Java } from "./java.ts";

export const PARTITIONS = [0, 1, 2];

export interface Setup {
  /** The judge's name, which also names its groups and topics. */
  readonly name: string;
  readonly bootstrap: string;
  /** Prepares topics and watches progress. No verdict rests on what it reads. */
  readonly ottla: Ottla;
  readonly java: Java;
}

/** A judge whose programs are running. */
export interface Trial {
  /** A number that rises while the programs work; null once a fixed workload is used up. */
  progress(): Promise<number | null>;
  /** Called after the last fault, when the input has ended.
   * @returns what was verified
   * @throws Error with what is wrong */
  verdict(): Promise<string>;
}

/** One or more programs of Kafka's system tests, and the way to their verdict. */
export type Judge = (setup: Setup, input: Input) => Promise<Trial>;

export async function createTopics(ottla: Ottla, names: readonly string[], partitions = PARTITIONS.length): Promise<void> {
  await ottla.admin().createTopics(names.map((name) => ({ name, partitions, replicationFactor: 3 })));
}
