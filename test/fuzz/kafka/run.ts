import { usage } from "../../../bench/support/process-usage.ts";
import { drawOf } from "../draw.ts";
import { Attacker, type End } from "./attacker.ts";
import { type Case, caseOf, type Kind, kinds } from "./cases.ts";
import { MemoryRecord } from "./memory.ts";
import { Nuisances } from "./nuisances.ts";
import { ServedClient } from "./served.ts";
import { startTarget } from "./target.ts";

const name = "kafka frames";
const LOOK_EVERY = 1000;

export interface KafkaFuzz {
  readonly seed: number;
  /** From the number of the first case to behind the last. */
  readonly from: number;
  readonly until: number;
  readonly dataDir: string;
  readonly lanes: number;
  /** No case is begun after so long. */
  readonly maxMs?: number;
  progress(done: number, line: string): void;
}

export interface KafkaFuzzOutcome {
  readonly done: number;
  readonly cases: Readonly<Record<Kind, Readonly<Record<End, number>>>>;
  readonly connections: number;
  readonly served: { readonly rounds: number; readonly longestMs: number };
  readonly floodedBytes: number;
  readonly thrownOut: number;
  /** Of the node. */
  readonly memory: MemoryRecord;
  readonly cpuSeconds: number;
  readonly elapsedMs: number;
}

/** Malformed frames against a node in a process of its own. Rejects when it ends, hangs, answers what nobody can read, or leaves others
 * without an answer. */
export async function fuzzKafka({ seed, from, until, dataDir, lanes, maxMs = Infinity, progress }: KafkaFuzz): Promise<KafkaFuzzOutcome> {
  await using target = await startTarget(dataDir);
  const { node, address, seeds } = target;
  const served = new ServedClient(address, target.servedTopic);
  const nuisances = new Nuisances(address, target.topic);
  const counts = Object.fromEntries(kinds.map((kind) => [kind, { answered: 0, closed: 0, waited: 0 }])) as Record<
    Kind,
    Record<End, number>
  >;
  const memory = new MemoryRecord();
  const startedMs = performance.now();
  const startedCpuSeconds = (await usage(node.pid)).cpuSeconds;
  let next = from;
  let done = 0;
  const look = async (): Promise<void> => {
    const count = done;
    const { rssBytes } = await usage(node.pid);
    memory.add(rssBytes, await target.liveBytes());
    const perSecond = Math.round((count * 1000) / (performance.now() - startedMs));
    progress(count, `${count} cases, ${perSecond}/s, ${Math.round(rssBytes / 2 ** 20)} MiB`);
  };
  const lane = async (): Promise<number> => {
    const attacker = new Attacker(address);
    try {
      while (next < until && !served.hasEnded && performance.now() - startedMs < maxMs) {
        const index = next;
        next += 1;
        const one = caseOf(seeds, drawOf(seed, name, index));
        try {
          counts[one.kind][await attacker.run(one)] += 1;
        } catch (error) {
          throw new Error(replay(seed, index, one), { cause: error });
        }
        done += 1;
        if (done % LOOK_EVERY === 0) await look();
      }
      return attacker.connections;
    } finally {
      attacker.close();
    }
  };
  try {
    const connections = await Promise.all(Array.from({ length: lanes }, lane));
    await served.stop();
    await look();
    if (node.hasEnded) throw new Error("The node ended");
    return {
      done,
      cases: counts,
      connections: connections.reduce((sum, one) => sum + one, 0),
      served: { rounds: served.rounds, longestMs: served.longestMs },
      floodedBytes: nuisances.floodedBytes,
      thrownOut: nuisances.thrownOut,
      memory,
      cpuSeconds: (await usage(node.pid)).cpuSeconds - startedCpuSeconds,
      elapsedMs: performance.now() - startedMs,
    };
  } catch (error) {
    throw new Error(`${error instanceof Error ? error.message : String(error)}\nThe node said:\n${node.errors}`, { cause: error });
  } finally {
    nuisances.stop();
  }
}

function replay(seed: number, index: number, { kind, bytes }: Case): string {
  const shown = Buffer.from(bytes.subarray(0, 2048)).toString("hex");
  return `Case ${index} (${kind}), again: npm run suite fuzz-kafka -- --seed ${seed} --case ${index}\n${shown}`;
}
