import { Ottla, type OutgoingRecord } from "@ottla/client";
import { type Disk, type Logger, memoryHost, type MemoryHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { clientAddress, listenersOf } from "./protocol.test.kit.ts";

const DATA = "/data";
/** How long the nodes are down for a backup or a restore. */
const DOWN_MS = 2_000;

/** The files of a data directory by path; null for a directory. */
export type Copy = Map<string, Uint8Array | null>;

/**
 * A cluster in virtual time that is backed up and restored as the manual describes: stop the nodes, copy their data directories, start
 * them.
 */
export async function restorable(size = 1) {
  const host = memoryHost({ seed: 9, hostName: "program" });
  const { clock } = host;
  const ids = Array.from({ length: size }, (_, at) => at + 1);
  const bootstrap = ids.map(clientAddress);
  let running: { readonly host: MemoryHost; readonly node: Node }[] = [];
  let starts = 0;
  const startNode = async (id: number, copy: Copy | undefined) => {
    const machine = memoryHost({ seed: ++starts, beside: host, hostName: `node-${id}` });
    if (copy !== undefined) await putBack(machine.disk, copy);
    const config = {
      "node.id": id,
      "data.dir": DATA,
      "controller.quorum.voters": ids.map((each) => `${each}@node-${each}:9095`).join(","),
      ...listenersOf(id),
    };
    return { host: machine, node: await Node.start({ host: machine, config, logger: silentLogger }) };
  };
  const start = async (copies: readonly Copy[]): Promise<void> => {
    running = await clock.run(Promise.all(ids.map((id) => startNode(id, copies[id - 1]))));
  };
  const stop = async (): Promise<Copy[]> => {
    await clock.run(Promise.all(running.map(({ node }) => node.close())));
    await clock.advance(DOWN_MS);
    return await clock.run(Promise.all(running.map((each) => copyOf(each.host.disk, DATA, new Map()))));
  };
  await start([]);

  const logged: string[] = [];
  const log = (_: object, text: string): void => void logged.push(text);
  const logger: Logger = { ...silentLogger, warn: log, error: log };
  const clients: Ottla[] = [];
  const client = (machine: MemoryHost = host, ownLogger = logger): Ottla => {
    const ottla = new Ottla({ bootstrap, host: machine, logger: ownLogger });
    clients.push(ottla);
    return ottla;
  };
  /** Runs `use` with a client that knows nothing of the cluster's past. */
  const fresh = async <T>(use: (ottla: Ottla) => Promise<T>): Promise<T> => {
    const ottla = new Ottla({ bootstrap, host, logger: silentLogger });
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
    machine: (hostName: string) => memoryHost({ seed: 100 + ++starts, beside: host, hostName }),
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
    async [Symbol.asyncDispose]() {
      await clock.run(Promise.all(clients.map((each) => each.close())));
      await clock.run(Promise.all(running.map(({ node }) => node.close())));
    },
  };
}

export async function copyOf(disk: Disk, directory: string, copy: Copy): Promise<Copy> {
  copy.set(directory, null);
  for (const name of await disk.list(directory)) {
    const path = `${directory}/${name}`;
    const file = await disk.open(path, "read").catch(() => null);
    if (file === null) await copyOf(disk, path, copy);
    else {
      const bytes = new Uint8Array(await file.size());
      await file.read(bytes, 0);
      await file.close();
      copy.set(path, bytes);
    }
  }
  return copy;
}

export async function putBack(disk: Disk, copy: Copy): Promise<void> {
  for (const [path, bytes] of copy)
    if (bytes === null) await disk.makeDirectory(path);
    else {
      const file = await disk.open(path, "create");
      await file.write([bytes], 0);
      await file.close();
    }
}
