import { type Codecs, forEachConcurrently, Limiter, type ObjectStore, ObjectStoreError } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import { blobReader } from "./blobs.ts";
import { type PointName, pointKey } from "./keys.ts";
import { topicsOf } from "./point-topics.ts";
import { cutOf, readPoint } from "./points.ts";
import { CONCURRENT_READS, PartitionVerifier, type PartitionVerifierOptions, reasonOf } from "./verify-partition.ts";

const MAX_PROBLEMS = 1000;

export interface VerifyOptions {
  readonly store: ObjectStore;
  readonly codecs: Codecs;
  /** Oldest first. */
  readonly points: readonly PointName[];
  /** Called for each extent that has been read. */
  readonly onRead?: (records: number, bytes: number) => void;
}

interface Finding {
  readonly object: string;
  /** Null if the restore point itself cannot be read. */
  readonly topic: string | null;
  readonly partition: number | null;
  readonly offsets: { readonly first: number; readonly last: number } | null;
  readonly reason: string;
}

export interface VerificationProblem extends Finding {
  /** The restore points that it affects. */
  readonly points: { count: number; readonly firstMs: number; lastMs: number };
}

export interface Verification {
  /** The restore points that were verified, and how many of them have a problem. */
  points: number;
  damagedPoints: number;
  /** The number of restore points that a collection deleted during the verification. They are not included in the other counts. */
  expiredPoints: number;
  /** The time of the newest point without a problem. */
  newestIntactMs: number | null;
  /** The size of the record batches that were read. */
  bytes: number;
  problems: VerificationProblem[];
  /** Whether there are more problems than are listed. */
  hasMoreProblems: boolean;
}

/** Reads and checks everything that the restore points need. What several of them share is read once.
 * @throws ObjectStoreError if the store fails, but not for a missing object; the signal's reason */
export async function verify({ store, codecs, points, onRead }: VerifyOptions, signal: AbortSignal): Promise<Verification> {
  const result: Verification = {
    points: 0,
    damagedPoints: 0,
    expiredPoints: 0,
    newestIntactMs: null,
    bytes: 0,
    problems: [],
    hasMoreProblems: false,
  };
  const verifier = new PointVerifier({
    read: blobReader(store, signal),
    downloads: new Limiter(CONCURRENT_READS),
    onRead: (records, bytes) => {
      result.bytes += bytes;
      onRead?.(records, bytes);
    },
  });
  const problems = new Map<string, VerificationProblem>();
  for (const name of points) {
    const findings = await readPoint(store, codecs, name, signal).then(
      (point) => verifier.verify(point),
      (error: unknown): Finding[] => [{ object: pointKey(name), topic: null, partition: null, offsets: null, reason: reasonOf(error) }],
    );
    // A collection deletes a point before its objects. So if the point still exists, its objects were not removed by a collection.
    if (findings.length > 0 && !(await exists(store, pointKey(name), signal))) {
      result.expiredPoints++;
      continue;
    }
    result.points++;
    if (findings.length > 0) result.damagedPoints++;
    else result.newestIntactMs = name.timeMs;
    for (const finding of findings) {
      const id = JSON.stringify(finding);
      const affected = problems.get(id)?.points;
      if (affected !== undefined) Object.assign(affected, { count: affected.count + 1, lastMs: name.timeMs });
      else if (problems.size === MAX_PROBLEMS) result.hasMoreProblems = true;
      else problems.set(id, { ...finding, points: { count: 1, firstMs: name.timeMs, lastMs: name.timeMs } });
    }
  }
  return { ...result, problems: [...problems.values()] };
}

class PointVerifier {
  readonly #options: PartitionVerifierOptions;
  /** The verifiers of the previous point's partitions, which remember the extents that they have checked. */
  #partitions = new Map<string, PartitionVerifier>();

  constructor(options: PartitionVerifierOptions) {
    this.#options = options;
  }

  /** @returns in order of topic, partition and offset */
  async verify(point: pb.RestorePoint): Promise<Finding[]> {
    const previous = this.#partitions;
    this.#partitions = new Map();
    const partitions = topicsOf(point).flatMap((topic) => topic.partitions.map((each) => ({ ...each, topic, findings: [] as Finding[] })));
    await forEachConcurrently(partitions, CONCURRENT_READS, async ({ topic, partition, stored, findings }) => {
      const where = { object: pointKey(point), topic: topic.name, partition };
      if (stored === undefined)
        return void findings.push({ ...where, offsets: null, reason: "the restore point does not say where this partition ends" });
      const id = `${topic.id}-${partition}`;
      const verifier = previous.get(id) ?? new PartitionVerifier(this.#options);
      this.#partitions.set(id, verifier);
      const faults = await verifier.verify(cutOf(stored), stored.upload);
      for (const { object, baseOffset, endOffset, reason } of faults.toSorted((one, other) => one.baseOffset - other.baseOffset)) {
        const offsets = baseOffset < endOffset ? { first: baseOffset, last: endOffset - 1 } : null;
        findings.push({ ...where, object: object ?? where.object, offsets, reason });
      }
    });
    return partitions.flatMap(({ findings }) => findings);
  }
}

async function exists(store: ObjectStore, key: string, signal: AbortSignal): Promise<boolean> {
  try {
    await store.get(key, { position: 0, length: 1 }, signal);
    return true;
  } catch (error) {
    if (error instanceof ObjectStoreError && error.kind === "missing") return false;
    throw error;
  }
}
