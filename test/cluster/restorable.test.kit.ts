import type { Ottla, OutgoingRecord } from "@ottla/client";
import { type Host, type Logger, type MemoryHost, silentLogger } from "@ottla/host";
import type { Settings } from "@ottla/node";
import type { Copy } from "../rigs/directory-copy.ts";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { clientAddress } from "./protocol.test.kit.ts";

/** How long the nodes are down for a backup or a restore. */
const DOWN_MS = 2_000;

/**
 * A cluster in virtual time that is backed up and restored as the manual describes: stop the nodes, copy their data directories, start
 * them.
 */
export async function restorable(size = 1, settings: Settings = {}) {
  const nodes = new SimulatedNodes();
  const { clock, program: host } = nodes;
  const ids = Array.from({ length: size }, (_, at) => at + 1);
  const bootstrap = ids.map(clientAddress);
  const start = async (copies: readonly Copy[]): Promise<void> => {
    for (const id of ids) await nodes.replace(id, copies[id - 1]);
    await nodes.start(ids, ids, settings);
  };
  const stop = async (): Promise<Copy[]> => {
    await nodes.stop(...ids);
    await clock.advance(DOWN_MS);
    const copies: Copy[] = [];
    for (const id of ids) copies.push(await nodes.copy(id));
    return copies;
  };
  await start([]);

  const logged: string[] = [];
  const log = (_: object, text: string): void => void logged.push(text);
  const logger: Logger = { ...silentLogger, warn: log, error: log };
  const client = (machine: Host = host, ownLogger = logger): Ottla => nodes.client(bootstrap, { host: machine, logger: ownLogger });
  /** Runs `use` with a client that knows nothing of the cluster's past. */
  const fresh = async <T>(use: (ottla: Ottla) => Promise<T>): Promise<T> => {
    const ottla = nodes.client(bootstrap);
    try {
      return await clock.run(use(ottla));
    } finally {
      await clock.run(ottla.close());
    }
  };
  return {
    host,
    clock,
    bootstrap,
    logger,
    logged,
    client,
    fresh,
    machine: (hostName: string) => nodes.machine(hostName),
    create: (...names: string[]) => fresh((ottla) => ottla.admin().createTopics(names.map((name) => ({ name, partitions: 1 })))),
    send: (topic: string, records: readonly OutgoingRecord[]) => fresh((ottla) => ottla.producer().sendAll(topic, records)),
    read: (topic: string) =>
      fresh(async (ottla) => {
        const found: { key: string; value: string }[] = [];
        for await (const { key, value } of ottla.consumer({ assign: [topic], until: "end" }))
          found.push({ key: String(key), value: String(value) });
        return found;
      }),
    async backUp(): Promise<readonly Copy[]> {
      const copies = await stop();
      await start(copies);
      return copies;
    },
    /** @param absent a machine that reaches the restored cluster only after `meanwhile` */
    async restore(copies: readonly Copy[], absent?: MemoryHost, meanwhile?: () => Promise<unknown>): Promise<void> {
      await stop();
      absent?.network.setFault({ stalled: true });
      await start(copies);
      await meanwhile?.();
      absent?.network.setFault({});
    },
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}
