import { type Ottla, string, topic } from "@ottla/client";
import { type Clock, delay, messageOf, type SeededRandom } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import { connect } from "../final-check.ts";
import type { RecoveryTime } from "../measurements/liveness.ts";
import type { SimulationReport } from "../report.ts";
import type { Trace } from "../trace.ts";
import { clicks, type Input, InputWriter, purchases, readings, readInput, users } from "./input.ts";
import { type Values, valuesOf } from "./plain-loop.ts";
import { ProgramProcess } from "./program-process.ts";
import { drawOutputs, type ExpectedOutput } from "./results.ts";
import { inputSources } from "./sources.ts";

/**
 * The results must be correct this long after the input has ended. That leaves time for the session of a dead process to time out, and for
 * another process to restore its state and process the remaining input.
 */
const COMPLETE_WITHIN_MS = 90_000;
/** On slow links it gets these in addition, because a process may have to start, and prepares one topic after the other. */
const COMPLETE_ROUND_TRIPS = 100;
const COMPARE_EVERY_MS = 2_000;
const MAX_FINDINGS = 5;
/** Accepts all timestamps, because the clock of a broker may be hours behind. */
const topicSettings = { "message.timestamp.after.max.ms": "9223372036854775807" };

export interface StreamsLoadOptions {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly trace: Trace;
}

/**
 * Runs a random program of `@ottla/streams` in several processes, and compares its results with those of a plain loop over the whole input.
 * E1 (the results are correct) and E2 (the program does not exit with an error) are invariants of docs/internals/invariants.md.
 */
export class StreamsLoad {
  /** Measured durations with their limits, for the report of the run. */
  readonly timings: RecoveryTime[] = [];
  #options: StreamsLoadOptions;
  /**
   * The program's one to three random computations, each with its output topic, a description (`text`), the steps that it adds to the
   * program (`part`), and a function that computes the expected content.
   */
  readonly #computations: readonly ExpectedOutput[];
  readonly #writer: InputWriter;
  /** A finding (a violated invariant) for each time that the program has exited with an error (E2). */
  readonly #exitFindings: SimulationReport["findings"][number][] = [];
  #processes: readonly ProgramProcess[] = [];
  #partitions = 0;

  constructor(options: StreamsLoadOptions) {
    this.#options = options;
    const { cluster, clock, random, trace } = options;
    this.#computations = drawOutputs(inputSources(), random);
    for (const { topic, text } of this.#computations) trace.note(`${topic} is ${text}`);
    this.#writer = new InputWriter(connect(cluster, trace, "writer"), clock, random.fork());
  }

  /** How often the writer of the input and the program met each error message. */
  get errors(): ReadonlyMap<string, number> {
    return new Map([this.#writer, ...this.#processes].flatMap(({ errors }) => [...errors]));
  }

  async start(): Promise<void> {
    const { random } = this.#options;
    this.#partitions = 2 + random.below(2);
    await this.#withClient(async (ottla) => {
      // The four input topics, and the output topics.
      const names = [clicks, purchases, users, readings, ...this.#computations.map(({ topic }) => ({ name: topic }))].map(
        ({ name }) => name,
      );
      await ottla.admin().createTopics(names.map((name) => ({ name, partitions: this.#partitions, configs: topicSettings })));
    });
    await this.#writer.start();
    this.#startProcesses();
  }

  /** Runs the program, which has finished, in a restored cluster on the input that is there.
   * @returns the same as {@link finish} */
  continueIn(cluster: Cluster, clock: Clock): Promise<SimulationReport["findings"]> {
    this.#options = { ...this.#options, cluster, clock };
    this.#startProcesses();
    this.endFaults();
    return this.finish();
  }

  #startProcesses(): void {
    const { cluster, random } = this.#options;
    const commitMs = [50, 100, 500][random.below(3)] ?? 100;
    this.#processes = cluster.programMachines.map(
      (machine) =>
        new ProgramProcess({
          ...this.#options,
          machine,
          commitMs,
          random: random.fork(),
          program: this.#computations.map(({ part }) => part),
          onEnded: (error) =>
            void this.#exitFindings.push({ kind: "E2", text: `the program ended at ${machine.hostName}: ${messageOf(error)}` }),
        }),
    );
  }

  /** Ends the faults of all processes. */
  endFaults(): void {
    for (const process of this.#processes) process.endFaults();
  }

  /** Ends the input. */
  async stop(): Promise<void> {
    await this.#writer.stop();
  }

  /** Waits until the results are as expected or the time limit has passed. Then stops the program and compares once more.
   * @returns the program's exits with an error (E2), and the first few differences of that last comparison (E1) */
  async finish(): Promise<SimulationReport["findings"]> {
    const { clock, cluster } = this.#options;
    return this.#withClient(async (ottla) => {
      const input = await readInput(ottla, this.#partitions);
      const beganMs = clock.monotonicMs();
      const limitMs = COMPLETE_WITHIN_MS + COMPLETE_ROUND_TRIPS * cluster.roundTripMs;
      let wrong = await this.#compare(ottla, input);
      for (; wrong.length > 0 && clock.monotonicMs() - beganMs < limitMs; wrong = await this.#compare(ottla, input))
        await delay(clock, COMPARE_EVERY_MS);
      const states = this.#processes.map(({ state }) => state).join("; ");
      this.timings.push({ target: "E1 all results once the input has ended", limitMs, ms: clock.monotonicMs() - beganMs });
      await Promise.all(this.#processes.map((process) => process.stop()));
      const stillWrong = await this.#compare(ottla, input);
      const shown = stillWrong.slice(0, MAX_FINDINGS).map((text, at) => (at === 0 ? `${text}; at the time limit, ${states}` : text));
      return [...this.#exitFindings, ...shown.map((text) => ({ kind: "E1", text }))];
    });
  }

  async #compare(ottla: Ottla, input: Input): Promise<string[]> {
    const found = await readResults(
      ottla,
      this.#computations.map((result) => result.topic),
    );
    return this.#computations.flatMap((result) => differences(result, result.expected(input), found.get(result.topic) ?? new Map()));
  }

  async #withClient<T>(work: (ottla: Ottla) => Promise<T>): Promise<T> {
    await using ottla = connect(this.#options.cluster, this.#options.trace, "judge-of-streams");
    return await work(ottla);
  }
}

async function readResults(ottla: Ottla, names: readonly string[]): Promise<ReadonlyMap<string, Values>> {
  const entries = new Map(names.map((name) => [name, [] as [string, unknown][]]));
  const assign = names.map((name) => topic(name, string()));
  await using consumer = ottla.consumer({ assign, offsetReset: "earliest", until: "end" });
  for await (const { topic: from, key, value } of consumer) entries.get(from)?.push([key ?? "", JSON.parse(value ?? "null")]);
  return new Map(Array.from(entries, ([name, all]) => [name, valuesOf(all)]));
}

/**
 * Describes the keys whose values differ. With `comparesAllValues`, all values of a key are compared, in any order. Otherwise only the
 * latest is, and a key without values counts as null.
 */
function differences({ topic, text, comparesAllValues }: ExpectedOutput, expected: Values, found: Values): string[] {
  const shown = (values: readonly string[] = []): string => (comparesAllValues ? values.toSorted().join(", ") : (values.at(-1) ?? "null"));
  return [...new Set([...expected.keys(), ...found.keys()])].flatMap((key) => {
    const [wanted, actual] = [shown(expected.get(key)), shown(found.get(key))];
    return wanted === actual ? [] : [`${topic}, key ${key}: found ${actual}; expected ${wanted} (${text})`];
  });
}
