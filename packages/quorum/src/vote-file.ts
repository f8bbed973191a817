import type { Disk, DiskFile } from "@ottla/host";
import { crc32c, uuidFromBytes } from "@ottla/protocol";
import { DamagedControllerError } from "./errors.ts";
import type { Voter } from "./raft/index.ts";

export interface Vote {
  readonly term: number;
  readonly votedFor: Voter | null;
}

/** "OVT1" in ASCII. */
const MAGIC = 0x4f565431;
const SLOT_BYTES = 48;
/** The two slots are a page apart, so that a torn write damages only one of them. */
const SLOT_POSITIONS = [0, 4096] as const;
const FILE_BYTES = 8192;
const NO_VOTE = -1;

/**
 * Stores the term and vote of this controller (docs/internals/formats/vote-file.md). Two slots are written alternately, and each write is
 * synced. A voter that forgets its vote could help to elect two leaders in one term, so the controller does not start if neither slot can
 * be read.
 */
export class VoteFile {
  readonly #file: DiskFile;
  /**
   * The number of the last write. Odd numbers go to the first slot, even ones to the second; the slot with the higher number is the newer
   * one.
   */
  #sequence: number;
  /** The term and vote in the file when it was opened. */
  readonly restoredVote: Vote;

  private constructor(file: DiskFile, sequence: number, restored: Vote) {
    this.#file = file;
    this.#sequence = sequence;
    this.restoredVote = restored;
  }

  /** Opens the file; null when it does not exist.
   * @throws DamagedControllerError when neither slot can be read */
  static async open(disk: Disk, path: string): Promise<VoteFile | null> {
    if (!(await disk.exists(path))) return null;
    const file = await disk.open(path, "write");
    const bytes = new Uint8Array(FILE_BYTES);
    const bytesRead = await file.read(bytes, 0);
    const slots = SLOT_POSITIONS.map((at) => readSlot(bytes, at, bytesRead)).filter((slot) => slot !== null);
    const newest = slots.toSorted((a, b) => b.sequence - a.sequence)[0];
    if (newest === undefined) {
      await file.close();
      throw new DamagedControllerError(
        `Cannot read the vote of this controller: neither slot of ${path} (${bytesRead} bytes) has a valid checksum, so this node could vote twice in one term. ` +
          `Restore the file from a copy, or remove this node's controller directory (<data.dir>/controller), so that the node copies the state of the other controllers and rejoins as a new voter; if this is the only controller, removing the directory loses the cluster's metadata`,
      );
    }
    return new VoteFile(file, newest.sequence, newest.vote);
  }

  /** Creates the file with term 0 and no vote. It is written under a temporary name and renamed once it is synced. */
  static async create(disk: Disk, directory: string, path: string): Promise<VoteFile> {
    const temporaryPath = `${path}.new`;
    const file = await disk.open(temporaryPath, "create");
    const content = new Uint8Array(FILE_BYTES);
    content.set(encodeSlot(1, { term: 0, votedFor: null }), SLOT_POSITIONS[0]);
    await file.write([content], 0);
    await file.sync();
    await file.close();
    await disk.rename(temporaryPath, path);
    await disk.syncDirectory(directory);
    const created = await VoteFile.open(disk, path);
    if (created === null) throw new Error(`Cannot create ${path}: the file is missing right after it was renamed to that path`);
    return created;
  }

  /** Saves a vote and resolves when it is on disk. Calls must not overlap. */
  async save(vote: Vote): Promise<void> {
    const sequence = this.#sequence + 1;
    await this.#file.write([encodeSlot(sequence, vote)], SLOT_POSITIONS[sequence % 2 === 1 ? 0 : 1]);
    await this.#file.sync();
    this.#sequence = sequence;
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/**
 * Encodes a slot: magic (u32), sequence and term (u64 each), node id (i32) and directory id (16 bytes) of the vote, 4 zero bytes, CRC-32C
 * (u32).
 */
function encodeSlot(sequence: number, vote: Vote): Uint8Array {
  const bytes = Buffer.alloc(SLOT_BYTES);
  bytes.writeUInt32BE(MAGIC, 0);
  bytes.writeBigUInt64BE(BigInt(sequence), 4);
  bytes.writeBigUInt64BE(BigInt(vote.term), 12);
  bytes.writeInt32BE(vote.votedFor?.nodeId ?? NO_VOTE, 20);
  if (vote.votedFor !== null) bytes.write(vote.votedFor.directoryId, 24, 16, "hex");
  bytes.writeUInt32BE(crc32c(bytes.subarray(0, SLOT_BYTES - 4)), SLOT_BYTES - 4);
  return bytes;
}

/** Decodes the slot at `at`; null if it is incomplete or damaged. */
function readSlot(file: Uint8Array, at: number, bytesRead: number): { sequence: number; vote: Vote } | null {
  if (at + SLOT_BYTES > bytesRead) return null;
  const bytes = Buffer.from(file.buffer, file.byteOffset + at, SLOT_BYTES);
  if (bytes.readUInt32BE(0) !== MAGIC || bytes.readUInt32BE(SLOT_BYTES - 4) !== crc32c(bytes.subarray(0, SLOT_BYTES - 4))) return null;
  const nodeId = bytes.readInt32BE(20);
  const votedFor = nodeId === NO_VOTE ? null : { nodeId, directoryId: uuidFromBytes(bytes.subarray(24, 40)) };
  return { sequence: Number(bytes.readBigUInt64BE(4)), vote: { term: Number(bytes.readBigUInt64BE(12)), votedFor } };
}
