/** What runs have done, by unit, such as `{ kills: 20 }`. */
export type Counts = Readonly<Record<string, number>>;

/** One kind of random test. */
export interface Kind {
  readonly name: string;
  /** Its share of the search's time, relative to the other kinds. */
  readonly weight: number;
  /** Whether it has deadlines in real time, which a busy machine would make it miss. */
  readonly isTimed: boolean;
  /** A run of a few minutes, as a developer would type it. */
  command(seed: number): string;
  count(output: string, hasPassed: boolean): Counts;
}

export const KINDS: readonly Kind[] = [
  simulation("mixed", 6, "--mixed"),
  simulation("remote", 6, "--mixed --remote"),
  simulation("five-nodes", 2, "--mixed --nodes 5"),
  simulation("incidents", 2, "--incidents"),
  simulation("slow-links", 3, "--mixed --links slow"),
  simulation("bulk", 2, "--bulk"),
  freshCases("properties", "properties"),
  // All of them at once would take nearly as long as a run may.
  freshCases("sweeps", "sweeps --part"),
  freshCases("sql-simulated", "test/sql/simulated"),
  suite("raft", "raft -- --seeds 10000 --from", { "Raft seeds": 10_000 }),
  suite("powerloss", "powerloss -- --workers 1 --cuts 1000 --seed", { "simulated power cuts": 1000 }),
  suite("streams", "streams -- --count 100 --first-seed", { "stream programs": 100 }),
  suite("streams-kafka", "streams -- --kafka --count 100 --first-seed", { "stream programs": 100 }),
  suite("mirror", "mirror-seeds -- --count 100 --first-seed", { "simulated moves": 100 }),
  timedSuite("kafkajs", "kafkajs-drawn -- --count 50 --first-seed", { "kafkajs programs": 50 }),
  timedSuite("fuzz", "fuzz -- --cases 100000 --seed", { "fuzzing runs": 1 }),
  timedSuite("fuzz-kafka", "fuzz-kafka -- --cases 20000 --seed", { "fuzzing runs": 1 }),
  timedSuite("fuzz-cost", "fuzz-cost -- --cases 10 --seed", { "fuzzing runs": 1 }),
  timedSuite("kills", "kills -- --count 30 --seed", { kills: 30 }),
  timedSuite("exactly-once", "exactly-once -- --kills 20 --seed", { kills: 20 }),
  timedSuite("jobs", "jobs -- --kills 10 --seed", { kills: 10 }),
  timedSuite("sql", "sql -- --only bank --seed", { "banks under faults": 3 }),
  timedSuite("sql-kafka", "sql -- --only bank --kafka 4.4.0 --seed", { "banks under faults": 3 }),
  timedSuite("backup", "backup -- --kills 6 --earlier 1 --seed", { kills: 6 }),
  timedSuite("mirror-kafka", "mirror -- --kills 6 --seed", { kills: 6 }),
  timedSuite("mirror-kafka-3.9", "mirror -- --kafka 3.9.1 --kills 6 --seed", { kills: 6 }),
  timedSuite("faults", "faults -- --rounds 10 --seed", { "faults of real clusters": 10 }),
  timedSuite("judges", "judges -- --only copier,group-copier,classic,consumer,share,streams --faults 12 --seed", {
    "faults under Kafka's judges": 12,
  }),
  timedSuite("judges-3.9", "judges -- --tools 3.9.1 --faults 12 --seed", { "faults under Kafka's judges": 12 }),
  timedSuite("relational", "judges -- --only relational --faults 10 --seed", { "faults under Kafka's judges": 10 }),
  timedSuite("powerloss-ext4", "powerloss-ext4 -- --cuts 20 --seed", { "power cuts of ext4": 20 }),
  foreignClients("members"),
  foreignClients("share-groups"),
];

/** The simulator prints its totals also when a seed has failed or it is stopped. */
function simulation(name: string, weight: number, options: string): Kind {
  return {
    name,
    weight,
    isTimed: false,
    command: (seed) => `npm run simulate -- ${options} --workers 1 --seeds 50 --seed ${seed}`,
    count(output) {
      const [, seeds = 0, seconds = 0] = /^(\d+) seeds in .*: (\d+) virtual seconds/m.exec(output) ?? [];
      return { seeds: Number(seeds), "simulated hours": Number(seconds) / 3600 };
    },
  };
}

/** @param options end with the option that takes the seed */
function suite(name: string, options: string, counts: Counts): Kind {
  return {
    name,
    weight: 1,
    isTimed: false,
    command: (seed) => `npm run suite ${options} ${seed}`,
    // A suite that cannot run on this machine says only that.
    count: (output, hasPassed) => (hasPassed && !output.startsWith("SKIPPED: ") ? counts : {}),
  };
}

function freshCases(name: string, only: string): Kind {
  return {
    ...suite(name, `fresh-cases -- --only ${only} --seed`, {}),
    count: (output) => ({ "test files with fresh cases": output.match(/^passed: /gm)?.length ?? 0 }),
  };
}

function timedSuite(name: string, options: string, counts: Counts): Kind {
  return { ...suite(name, options, counts), isTimed: true };
}

/** These have no seed: only the timing of their kills varies. */
function foreignClients(mode: string): Kind {
  return { ...timedSuite(`compat-${mode}`, "", { "runs of other clients": 1 }), command: () => `npm run suite compat -- --${mode}` };
}
