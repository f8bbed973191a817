import type { OutgoingRecord } from "@ottla/client";
import { type LinkProfile, type Logger, type Session, silentLogger } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { clientAddress } from "./protocol.test.kit.ts";

/** The time limit for work on a slow link, in virtual time. */
const LIMIT_MS = 1_800_000;

/** Records with values of this size, and keys that spread them over the partitions. */
export function recordsOf(totalBytes: number, recordBytes = 2_000): OutgoingRecord[] {
  const value = new Uint8Array(recordBytes);
  return Array.from({ length: totalBytes / recordBytes }, (_, index) => ({ key: String(index), value }));
}

/** One node, a client beside it (`near`), and a machine whose link to the node can be slowed down (`far`). */
export async function nodeBehindLink(settings: Settings = {}) {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1], [1], settings);
  const host = nodes.machine("far");
  const sessions: Session[] = [];
  const dial = host.network.dial.bind(host.network);
  host.network.dial = async (...args) => {
    const session = await dial(...args);
    sessions.push(session);
    return session;
  };
  // A client detects the protocol only on a network that has both methods from the same object.
  host.network.dialFramed = host.network.dialFramed.bind(host.network);
  const warnings: string[] = [];
  const warn = (fields: object, text: string): void => void warnings.push(`${text} ${JSON.stringify(fields)}`);
  const logger: Logger = { ...silentLogger, warn, error: warn, child: () => logger };
  const run = <T>(work: Promise<T>): Promise<T> => clock.run(work, LIMIT_MS);
  const options = { bootstrap: clientAddress(1), host, logger };
  return {
    clock,
    run,
    disk: nodes.host(1).disk,
    near: nodes.client(options.bootstrap),
    far: nodes.client(options.bootstrap, options),
    /** The options for another client on the far machine. */
    options,
    /** The warnings and errors of the far clients. */
    warnings,
    setLink({ roundTripMs, bytesPerSecond }: LinkProfile): void {
      host.network.setFault({ delayMs: roundTripMs / 2, bytesPerSecond });
      nodes.host(1).network.setFault({ delayMs: roundTripMs / 2, bytesPerSecond }, "far");
    },
    /** All bytes that the far machine has sent and received. */
    carriedBytes: (): number => sessions.reduce((sum, { traffic }) => sum + traffic.sentBytes + traffic.receivedBytes, 0),
    /** Runs the work, and returns how many seconds of virtual time it took. */
    async secondsFor(work: Promise<unknown>): Promise<number> {
      const startedMs = clock.monotonicMs();
      await run(work);
      return (clock.monotonicMs() - startedMs) / 1000;
    },
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}
