import { type Disk, readWhole, replaceFile, type Timer, coalescedTimer, writeWhole } from "@ottla/host";
import { type FileFormat, encodeFile, decodeFile } from "@ottla/log";
import { uuidFromBytes } from "@ottla/protocol";
import type { Partition } from "./partition.ts";
import { logName, type PartitionEnvironment } from "./environment.ts";

const format: FileFormat = { magic: "OTTLAHWM", version: 1 };
const FILE = "high-watermarks.list";
/** An entry is the topic id (16 bytes), the partition index (4), the leader epoch (4) and the offset (8). */
const ENTRY_BYTES = 32;
const SAVE_EVERY_MS = 5000;

interface SavedWatermark {
  readonly offset: number;
  /** Leader epoch of the record before `offset`: a log that has that record also has all earlier ones. */
  readonly epoch: number;
}

/**
 * Saves the high watermark of each partition, as Kafka does in its replication-offset-checkpoint. Without this file, a leader that restarts
 * while too few replicas are in sync could not serve any consumer.
 */
export class HighWatermarks {
  readonly #environment: PartitionEnvironment;
  readonly #partitions: () => readonly Partition[];
  /** The high watermarks that were saved before the restart, by {@link logName}. Each is removed when its log is opened. */
  readonly #loaded = new Map<string, SavedWatermark>();
  #savedPayload: Uint8Array = new Uint8Array(0);
  #saving: Promise<void> = Promise.resolve();
  #timer: Timer | null = null;

  constructor(environment: PartitionEnvironment, partitions: () => readonly Partition[]) {
    this.#environment = environment;
    this.#partitions = partitions;
  }

  /** Reads the file. Must be called before any partition is opened.
   * @throws NewerFormatError */
  async open(): Promise<void> {
    const { disk, directory, logger } = this.#environment;
    const path = `${directory.path}/${FILE}`;
    const bytes = await readWhole(disk, path);
    const payload = bytes === null ? null : decodeFile(bytes, format, path);
    if (payload !== null) for (const [name, watermark] of decode(payload)) this.#loaded.set(name, watermark);
    else if (bytes !== null)
      logger.warn(
        { path },
        `The saved high watermarks in ${path} are damaged. No records are affected: the leader of each partition determines its high watermark again`,
      );
  }

  /** Restores the high watermark of a partition that was just opened, if its log still has the record before it. */
  restore(partition: Partition): void {
    const { log } = partition;
    const watermark = this.#loaded.get(log.name);
    this.#loaded.delete(log.name);
    if (watermark !== undefined && watermark.offset <= log.endOffset && log.epochAt(watermark.offset - 1) === watermark.epoch)
      partition.restoreHighWatermark(watermark.offset);
  }

  /**
   * Begins to save regularly. Must be called after all logs have been opened: a save would lose the high watermark of a log that is not
   * open yet.
   */
  start(): void {
    // A coalesced timer fires once, and may fire a little early if the process is awake anyway.
    this.#timer = coalescedTimer(this.#environment.clock, SAVE_EVERY_MS, () => {
      this.#saving = this.#save().finally(() => {
        if (this.#timer !== null) this.start();
      });
    });
  }

  /** @param save whether to save once more, which must be false after a failure of the disk */
  async close(save: boolean): Promise<void> {
    const started = this.#timer !== null;
    this.#timer?.cancel();
    this.#timer = null;
    await this.#saving;
    if (save && started) await this.#save();
  }

  async #save(): Promise<void> {
    const { disk, directory, logger } = this.#environment;
    const payload = encode(this.#partitions());
    if (Buffer.compare(payload, this.#savedPayload) === 0) return;
    try {
      await writeWhole(disk, `${directory.path}/${FILE}`, encodeFile(format, payload));
      this.#savedPayload = payload;
    } catch (error) {
      logger.warn(
        { err: error, path: directory.path },
        `Cannot save the high watermarks in ${directory.path}. No records are affected: after a restart, the leader of each partition would determine its high watermark again`,
      );
    }
  }
}

type Watermarked = Pick<Partition, "topicId" | "index" | "highWatermark" | "log">;

/** Writes the file durably, into the log directory of a broker that is not running. */
export function writeHighWatermarks(disk: Disk, directory: string, partitions: readonly Watermarked[]): Promise<void> {
  return replaceFile(disk, directory, FILE, encodeFile(format, encode(partitions)));
}

function encode(partitions: readonly Watermarked[]): Uint8Array {
  const bytes = Buffer.alloc(partitions.length * ENTRY_BYTES);
  let at = 0;
  for (const { topicId, index, highWatermark, log } of partitions) {
    // While a log is being truncated, its end may be below the high watermark.
    const offset = Math.min(highWatermark, log.endOffset);
    if (offset <= log.startOffset) continue;
    bytes.write(topicId, at, "hex");
    bytes.writeUInt32BE(index, at + 16);
    bytes.writeInt32BE(log.epochAt(offset - 1) ?? -1, at + 20);
    bytes.writeBigInt64BE(BigInt(offset), at + 24);
    at += ENTRY_BYTES;
  }
  return bytes.subarray(0, at);
}

function* decode(bytes: Uint8Array): Iterable<[name: string, watermark: SavedWatermark]> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  for (let at = 0; at + ENTRY_BYTES <= bytes.length; at += ENTRY_BYTES) {
    const name = logName(uuidFromBytes(bytes.subarray(at, at + 16)), view.getUint32(at + 16));
    yield [name, { epoch: view.getInt32(at + 20), offset: Number(view.getBigInt64(at + 24)) }];
  }
}
