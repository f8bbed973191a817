import { type Consumer, type GroupConsumerOptions, Ottla, type ConsumerRecord, type TopicPartition } from "@ottla/client";
import { type DialledConnection, type Logger, type MemoryHost, silentLogger } from "@ottla/host";
import { kafka } from "@ottla/protocol";
import { Gate, ProcessClock } from "@ottla/testbed";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

export const PARTITIONS = 4;
const LONG_TIMEOUT_MS = 300_000;

export type Options = Partial<GroupConsumerOptions> & {
  readonly eachRecord?: (record: ConsumerRecord) => Promise<void> | void;
  /** Copies the records to this topic exactly once, with timeouts that outlast every session. */
  readonly copyTo?: string;
};

/** A process on a machine of its own that reads topic `t` as a member of group `g`, through the Kafka listener. */
export class Worker {
  readonly host: MemoryHost;
  readonly ottla: Ottla;
  readonly consumer: Consumer<ConsumerRecord>;
  /** Holds the timers and responses of the process, as a blocked event loop does. */
  readonly eventLoop = new Gate();
  /** Holds its SyncGroup requests. */
  readonly syncs = new Gate();
  /** Holds its Heartbeat requests. */
  readonly heartbeats = new Gate();
  /** Holds the request at which the process froze, as a slow network does. */
  readonly lateRequest = new Gate();
  /** The event loop is held from the next request with this API key on. */
  freezesAt: number | null = null;
  /** Its partitions, such as `t-0`. */
  readonly held = new Set<string>();
  readonly events: string[] = [];
  readonly processed: string[] = [];
  readonly errors: string[] = [];
  /** Resolves with the error of `run`, or with null. */
  readonly ended: Promise<unknown>;

  constructor(host: MemoryHost, { eachRecord, copyTo, ...options }: Options) {
    this.host = host;
    const dialFramed = host.network.dialFramed.bind(host.network);
    host.network.dialFramed = async (...args) => this.#held(await dialFramed(...args));
    const logger: Logger = { ...silentLogger, error: (_, message) => void this.errors.push(message) };
    const clock = new ProcessClock(host.clock, this.eventLoop);
    const timeout = copyTo === undefined ? {} : { requestTimeoutMs: LONG_TIMEOUT_MS };
    this.ottla = new Ottla({ bootstrap: "node-1:9092", protocol: "kafka", host: { ...host, clock }, logger, ...timeout });
    const note = (what: "got" | "gave" | "lost") => (partitions: readonly TopicPartition[]) => {
      this.events.push(`${what} ${partitions.length}`);
      for (const { topic, partition } of partitions) this.held[what === "got" ? "add" : "delete"](`${topic}-${partition}`);
    };
    const callbacks = { onAssigned: note("got"), onRevoked: note("gave"), onLost: note("lost") };
    this.consumer = this.ottla.consumer({ group: "g", topics: ["t"], ...callbacks, ...options });
    const process = async (record: ConsumerRecord): Promise<void> => {
      await eachRecord?.(record);
      this.processed.push(String(record.value));
    };
    const running =
      copyTo === undefined
        ? this.consumer.run({ eachRecord: process })
        : this.consumer.runExactlyOnce({
            transactionTimeoutMs: LONG_TIMEOUT_MS,
            eachRecord: (record, tx) => tx.send(copyTo, { value: record.value }).then(() => process(record)),
          });
    this.ended = running.then(
      () => null,
      (error: unknown) => error,
    );
  }

  async close(): Promise<void> {
    await this.consumer.close();
    await this.ended;
    await this.ottla.close();
  }

  kill(): void {
    this.eventLoop.close();
    this.held.clear();
    this.host.kill();
  }

  #held(connection: DialledConnection): DialledConnection {
    const { eventLoop, syncs, heartbeats, lateRequest } = this;
    async function* frames(): AsyncGenerator<Uint8Array, void> {
      for await (const frame of connection.frames) {
        await eventLoop.pass();
        yield frame;
      }
      await eventLoop.pass();
    }
    return {
      frames: frames(),
      traffic: connection.traffic,
      closed: connection.closed.then((reason) => eventLoop.pass().then(() => reason)),
      close: (reason) => connection.close(reason),
      send: async (frame) => {
        if (syncs.isOpen && heartbeats.isOpen && this.freezesAt === null) return connection.send(frame);
        const copy = Buffer.concat(frame);
        const { apiKey } = kafka.decodeRequestHeader(copy);
        if (apiKey === kafka.apis.syncGroup.key) await syncs.pass();
        if (apiKey === kafka.apis.heartbeat.key) await heartbeats.pass();
        if (apiKey === this.freezesAt) {
          this.freezesAt = null;
          eventLoop.hold();
          lateRequest.hold();
          await lateRequest.pass();
        }
        return connection.send([copy]);
      },
    };
  }
}

/** One node on a simulated clock, with topic `t` and a client that speaks gRPC. */
export async function groupRig() {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1]);
  const ottla = nodes.client();
  const [admin, producer] = [ottla.admin(), ottla.producer()];
  await clock.run(admin.createTopic({ name: "t", partitions: PARTITIONS }));
  const workers: Worker[] = [];
  let sentCount = 0;
  return {
    clock,
    ottla,
    admin,
    workers,
    machine: (name: string): MemoryHost => nodes.machine(name),
    start(options: Options): Worker {
      const worker = new Worker(nodes.machine(`worker-${workers.length}`), options);
      workers.push(worker);
      return worker;
    },
    /** Sends one numbered record to each partition. */
    async send(): Promise<void> {
      const sends = Array.from({ length: PARTITIONS }, (_, partition) => producer.send("t", { value: String(sentCount++), partition }));
      await clock.run(Promise.all(sends));
    },
    sent: (): string[] => Array.from({ length: sentCount }, (_, number) => String(number)).sort(),
    processed: (): string[] => workers.flatMap((worker) => worker.processed).sort(),
    /** Waits until the workers have equal shares of the partitions. */
    async settled(some: readonly Worker[], total = PARTITIONS): Promise<void> {
      await clock.runUntil(() => some.every(({ held }) => held.size === total / some.length));
    },
    committed: async (): Promise<number[]> => (await clock.run(admin.fetchGroupOffsets("g"))).map(({ offset }) => offset),
    async restartNode(downMs = 0): Promise<void> {
      nodes.kill(1);
      if (downMs > 0) await clock.advance(downMs);
      await nodes.start([1]);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      for (const worker of workers) worker.kill();
      await nodes[Symbol.asyncDispose]();
    },
  };
}
