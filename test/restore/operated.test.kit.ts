import type { Admin, BackupDescription } from "@ottla/client";
import type { MemoryBucket } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { blobReader, extentsFrom, listPoints, readManifest, readPoint, topicsOf, verify } from "@ottla/remote";
import type { Copy } from "../rigs/directory-copy.ts";
import { Machines, SOURCE } from "./machines.test.kit.ts";

const { signal } = new AbortController();

export const RETENTION_MS = 4000;
export const TIERED = { "remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": "1024", "retention.ms": "-1" };
export const COMPACTED = { "cleanup.policy": "compact", "segment.bytes": "1024", "min.cleanable.dirty.ratio": "0" };
/** After this time the cleaner has been at work. */
export const COMPACTION_MS = 20_000;
/** The machine on which a copy of node 1 runs. */
export const STAGING = 9;

/** Nodes with a backup of small objects and a short retention, and what an operator sees of them. */
export class Operated extends Machines {
  readonly #admins = new Map<number, Admin>();
  readonly #sent = new Map<string, number>();

  /** Starts node 1 alone, with 60 records in each topic. */
  static async with(topics: Record<string, Record<string, string>>, settings: Settings = {}): Promise<Operated> {
    const at = new Operated();
    await at.startNode(1, settings);
    await at.run(at.admin().createTopics(Object.entries(topics).map(([name, configs]) => ({ name, partitions: 1, configs }))));
    for (const name of Object.keys(topics)) await at.send(name, 60);
    await at.pass(2000);
    return at;
  }

  bucket(url = SOURCE): MemoryBucket {
    return this.stores.bucket(url);
  }

  run<Result>(work: Promise<Result>): Promise<Result> {
    return this.clock.run(work);
  }

  pass(ms: number): Promise<void> {
    return this.clock.advance(ms);
  }

  /** Node 1 is the only controller. */
  startNode(nodeId: number, settings: Settings = {}): Promise<void> {
    return this.start([nodeId], [1], {
      "remote.storage.url": SOURCE,
      "remote.backup.interval.ms": 500,
      "remote.backup.retention.ms": RETENTION_MS,
      "remote.storage.object.bytes": 1024,
      ...(nodeId !== 1 && { "process.roles": "broker" }),
      ...settings,
    });
  }

  async restart(settings: Settings = {}): Promise<void> {
    await this.stop(1);
    await this.startNode(1, settings);
    await this.pass(2000);
  }

  async startStaging(copy: Copy, settings: Settings = {}): Promise<void> {
    await this.replace(STAGING, copy);
    const own = { "node.id": 1, "process.roles": "broker,controller", "controller.quorum.voters": `1@node-${STAGING}:9095` };
    await this.startNode(STAGING, { ...own, ...settings });
  }

  override loseAll(): void {
    super.loseAll();
    this.#admins.clear();
  }

  admin(nodeId = 1): Admin {
    const admin = this.#admins.get(nodeId) ?? this.client(`node-${nodeId}:9093`).admin();
    this.#admins.set(nodeId, admin);
    return admin;
  }

  /** Sends records of 100 bytes in batches of two. Their values count up from 0 in each topic. */
  async send(topic: string, count: number): Promise<void> {
    const first = this.#sent.get(topic) ?? 0;
    this.#sent.set(topic, first + count);
    const ottla = this.client();
    const producer = ottla.producer({ lingerMs: 0, compression: "none" });
    const record = (value: number) => ({ key: `key ${value % 7}`, value: String(value).padEnd(100) });
    for (let at = first; at < first + count; at += 2) await this.run(producer.sendAll(topic, [record(at), record(at + 1)]));
    await this.run(ottla.close());
  }

  status(nodeId = 1): Promise<BackupDescription> {
    return this.run(this.admin(nodeId).describeBackup());
  }

  /** The status once the work that a call has started is done. */
  async after(call: Promise<unknown>, nodeId = 1): Promise<BackupDescription> {
    await this.run(call);
    for (let waitedMs = 0; waitedMs < 60_000; waitedMs += 100) {
      const status = await this.status(nodeId);
      if (!status.working) return status;
      await this.pass(100);
    }
    throw new Error(`The work does not end: ${JSON.stringify(await this.status(nodeId))}`);
  }

  /** The topics of the newest restore point, and what `ottla backup verify` finds in it. */
  async newest(url = SOURCE): Promise<{ topics: string[]; problems: unknown[] }> {
    const { store, point, names } = await this.#newestPoint(url);
    const { problems } = await verify({ store, codecs: this.host(1).codecs, points: names.slice(-1) }, signal);
    return { topics: topicsOf(point).map(({ name }) => name), problems };
  }

  /** The objects of a topic's first partition in the newest restore point. */
  async objectsOf(topic: string) {
    const { store, point } = await this.#newestPoint(SOURCE);
    const upload = topicsOf(point).find(({ name }) => name === topic)?.partitions[0]?.stored?.upload;
    const read = blobReader(store, signal);
    const { log } = await readManifest(read, upload);
    const described = ({ blob, baseOffset, endOffset }: (typeof log.extents)[number]) => ({
      key: blob?.key ?? "",
      from: baseOffset,
      until: endOffset,
    });
    const extents = [];
    for await (const extent of extentsFrom(read, log.extents, 0)) extents.push(described(extent));
    return { manifest: upload?.manifest?.key ?? "", extents, pages: log.extents.filter(({ level }) => level > 0).map(described) };
  }

  /** Copies the store as a tool would, which gives the objects new times. */
  copyStore(url: string, isCopied: (key: string) => boolean = () => true): void {
    const [source, target] = [this.bucket(), this.bucket(url)];
    const timeMs = this.stores.timeMs(this.clock.timeline);
    for (const key of source.keys()) if (isCopied(key) && !target.get(key)) target.put(key, source.get(key)!.slice(), timeMs);
  }

  async #newestPoint(url: string) {
    const store = this.stores.open(url);
    const names = await listPoints(store, signal);
    return { store, names, point: await readPoint(store, this.host(1).codecs, names.at(-1)!, signal) };
  }
}

/** What {@link Machines.read} returns for the records that {@link Operated.send} has sent. */
export function records(count: number, missing: { from: number; until: number } = { from: 0, until: 0 }): string[] {
  return Array.from({ length: count }, (_, at) => `${at}=${at}`).filter((_, at) => at < missing.from || at >= missing.until);
}
