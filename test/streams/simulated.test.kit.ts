import { type Codec, type Ottla, type OutgoingRecord, string } from "@ottla/client";
import { delay, type Logger, ManualClock, silentLogger } from "@ottla/host";
import { type Program, run, type RunOptions } from "@ottla/streams";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

export const PROTOCOLS = ["grpc", "kafka"] as const;

interface SimulatedOptions {
  readonly protocol?: (typeof PROTOCOLS)[number];
  /** Turns ACLs on. Programs run as the user `app`, who has no permissions yet. */
  readonly hasAcls?: boolean;
  /** Whether the node auto-creates topics, as it does by default. */
  readonly createsTopics?: boolean;
  /** How far the wall clock of the programs is ahead of the node's. */
  readonly clockAheadMs?: number;
}

const ACL_SETTINGS = {
  listeners: "SASL_PLAINTEXT://node-1:9092",
  "grpc.security.protocol": "SASL_PLAINTEXT",
  "sasl.initial.users": "admin=pencil, app=crayon",
  "authorizer.class.name": "acl",
  "super.users": "User:admin",
};

/** Runs a test in simulated time, with one node that has the topics `in` (two partitions) and `out`. Programs have the id `p`. */
export async function simulated(options: SimulatedOptions, test: (scene: Scene) => Promise<void>): Promise<void> {
  await using scene = new Scene(options);
  await scene.run(test);
}

/** Text whose value "unknown" cannot be decoded until `release` is called, like a record whose schema the registry does not return. */
export function slowCodec(): { codec: Codec<string>; release(): void } {
  let release = (): void => {};
  let released: Promise<void> | null = new Promise<void>((resolve) => (release = resolve)).then(() => void (released = null));
  const text = string();
  const prepareDecode = (bytes: Uint8Array) =>
    released !== null && text.decode(bytes) === "unknown" ? async () => await (released ?? undefined) : null;
  return { codec: { ...text, forTopic: () => ({ ...text, headers: [], prepareDecode }) }, release };
}

class Scene implements AsyncDisposable {
  readonly ottla: Ottla;
  /** The warnings and errors of the programs. */
  readonly logged: string[] = [];
  readonly #options: SimulatedOptions;
  readonly #nodes = new SimulatedNodes();
  readonly #host = this.#nodes.program;

  constructor(options: SimulatedOptions) {
    this.#options = options;
    const login = options.hasAcls === true && { user: "admin", password: "pencil" };
    this.ottla = this.#nodes.client("node-1:9093", { ...login });
  }

  async run(test: (scene: Scene) => Promise<void>): Promise<void> {
    const { clock } = this.#host;
    await this.#nodes.start([1], [1], {
      "auto.create.topics.enable": String(this.#options.createsTopics ?? true),
      ...(this.#options.hasAcls === true && ACL_SETTINGS),
    });
    const topics = [
      { name: "in", partitions: 2 },
      { name: "out", partitions: 1 },
    ];
    await clock.run(this.ottla.admin().createTopics(topics));
    await clock.run(test(this));
  }

  start(program: Program, options: Partial<RunOptions> = {}): ReturnType<typeof run> {
    const { protocol = "grpc", hasAcls = false, clockAheadMs = 0 } = this.#options;
    const clock = new ManualClock(this.#host.clock.timeline);
    clock.wallMs = () => this.#host.clock.wallMs() + clockAheadMs;
    const log = (_: object, text: string): void => void this.logged.push(text);
    const logger: Logger = { ...silentLogger, warn: log, error: log };
    const cluster = { bootstrap: protocol === "grpc" ? "node-1:9093" : "node-1:9092", ...(hasAcls && { user: "app", password: "crayon" }) };
    return run(program, { ...cluster, host: { ...this.#host, clock }, logger, id: "p", stateDirectory: "/state", ...options });
  }

  async send(...records: OutgoingRecord[]): Promise<void> {
    await using producer = this.ottla.producer();
    await producer.sendAll("in", records);
  }

  wait(ms: number): Promise<void> {
    return delay(this.#host.clock, ms);
  }

  /** The values of a topic as text. */
  async values(topic = "out"): Promise<string[]> {
    const found: string[] = [];
    await using consumer = this.ottla.consumer({ assign: [topic], offsetReset: "earliest", until: "end" });
    for await (const { value } of consumer) found.push(String(value));
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#nodes[Symbol.asyncDispose]();
  }
}
