import type { SchemaRegistryOptions } from "@ottla/client";
import { type Clock, deadline, delay, messageOf } from "@ottla/host";
import { inlineJobs, Registry } from "@ottla/registry";
import { abortable } from "@ottla/runtime";
import type { Cluster } from "@ottla/simulator";
import { currentProcess } from "./running-process.ts";

const LATENCY_MS = 1;
/** After this time a request counts as lost with its broker. */
const TIMEOUT_MS = 5000;
const UNAVAILABLE = 503;
const everything = { allows: () => true, denial: () => null };

interface Request {
  readonly method: string;
  readonly path: string;
  readonly body?: string | undefined;
}

interface Response {
  readonly status: number;
  readonly body: string;
}

type JobRunner = Awaited<ReturnType<typeof inlineJobs>>;

/** The schema registry of a simulated cluster, without HTTP. Like a load balancer, it passes requests to the running brokers in turn. */
export class SimulatedRegistry {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  /** Set by {@link load}. */
  #jobs: JobRunner | undefined;
  #requests = 0;

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** Loads the schema parsers. That takes real time, so it must be over before virtual time begins to pass. */
  async load(): Promise<void> {
    this.#jobs = await inlineJobs();
  }

  /** The option `schemaRegistry` of a client.
   * @param clock of the client's process. The response waits for it, so that a process that was killed meanwhile gets none */
  optionsFor(clock: Clock): SchemaRegistryOptions {
    const request = async (sent: Request, signal: AbortSignal | undefined): Promise<Response> => {
      const response = await currentProcess.exit(() => this.#answer(sent));
      await delay(clock, LATENCY_MS, signal);
      return response;
    };
    // `@ottla/schemas` calls `request` in place of HTTP.
    const options = { url: "http://registry.invalid", request };
    return options;
  }

  async #answer({ method, path, body }: Request): Promise<Response> {
    const brokers = this.#cluster.machines.flatMap(({ serving, broker }) => (serving && broker !== null ? broker : []));
    const broker = brokers[this.#requests++ % brokers.length];
    if (broker === undefined) return unavailable("No broker is running");
    const limit = deadline(this.#clock, TIMEOUT_MS, "The request");
    const { signal } = limit;
    try {
      const request = {
        method,
        path,
        body: body === undefined ? undefined : JSON.parse(body),
        permissions: everything,
        isLenient: true,
        signal,
      };
      const response = await abortable(new Registry(broker.schemas, this.#clock, this.#jobs).answer(request), signal);
      return { status: response.status, body: response.isText === true ? String(response.body) : JSON.stringify(response.body) };
    } catch (error) {
      return unavailable(messageOf(error));
    } finally {
      limit.cancel();
    }
  }
}

function unavailable(message: string): Response {
  return { status: UNAVAILABLE, body: JSON.stringify({ error_code: UNAVAILABLE, message }) };
}
