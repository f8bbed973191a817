import { messageOf, patienceLeftMs, type Session, type Timer } from "@ottla/host";
import { type ClusterImage, type ImageChange, metadataVersions } from "@ottla/metadata";
import { pb, services } from "@ottla/protocol";
import type { AppliedIndex } from "./applied-index.ts";
import { ControllerConnector, type ControllerConnectorOptions } from "./controller-connector.ts";

/**
 * When the metadata from a nearby controller have been behind for longer than this, the broker follows another controller. The time in
 * which a snapshot or a large delta is arriving does not count: another controller would have to send a whole snapshot.
 */
const BEHIND_MAX_MS = 1000;

export interface MetadataFollowerOptions extends Omit<ControllerConnectorOptions, "service" | "serve"> {
  readonly nodeId: number;
  readonly image: ClusterImage;
  /** The index up to which changes are in the image and also applied to the partitions. It can be behind `image.index`. */
  readonly applied: AppliedIndex;
  /** Applies a change to the partitions; resolves when they are open. */
  applyToPartitions(change: ImageChange): Promise<void>;
  /** Called with the controllers' leader, according to the metadata. */
  onLeader(nodeId: number, term: number): void;
  onFatal(error: Error): void;
}

/**
 * Keeps the metadata image up to date by following any controller that is not behind. The image always contains the committed changes up to
 * its index, and no others (invariant P20 in docs/internals/invariants.md).
 */
export class MetadataFollower {
  readonly #options: MetadataFollowerOptions;
  readonly #connector: ControllerConnector;
  #session: Session | null = null;
  #acknowledgeTimer: Timer | null = null;
  /** Runs while the image is behind what the controllers have committed. */
  #behindTimer: Timer | null = null;
  /** Since when the controller could have sent what the image lacks: the session has begun, or its link has become free. */
  #linkFreeSinceMs = 0;
  /** The bytes that the session had received when its last message was handled. Further bytes belong to a message that is arriving. */
  #handledBytes = 0;
  #switchedInTerm = 0;
  #closed = false;

  constructor(options: MetadataFollowerOptions) {
    this.#options = options;
    this.#connector = new ControllerConnector({
      ...options,
      service: services.metadata,
      serve: (session, nodeId) => this.#serve(session, nodeId),
    });
  }

  start(): void {
    this.#connector.start();
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#acknowledgeTimer?.cancel();
    this.#behindTimer?.cancel();
    await this.#connector.close();
  }

  /** Reports the applied index to the controller, once per turn of the event loop. */
  reportApplied(): void {
    if (this.#acknowledgeTimer !== null || this.#session === null) return;
    this.#acknowledgeTimer = this.#options.clock.soon(() => {
      this.#acknowledgeTimer = null;
      this.#session?.send([pb.MetadataRequest.encode({ appliedIndex: this.#options.applied.value })]).catch(() => {});
    });
  }

  /**
   * Call this when the controllers have committed up to `index`. If the image does not reach that index in time, the broker switches to
   * another controller.
   */
  onCommitted(index: number): void {
    const { clock, image } = this.#options;
    if (this.#closed || index <= image.index || this.#behindTimer !== null) return;
    const sinceMs = clock.monotonicMs();
    this.#behindTimer = clock.after(BEHIND_MAX_MS, () => this.#checkBehind(index, sinceMs));
  }

  #checkBehind(index: number, sinceMs: number): void {
    const { clock, image, logger, roundTripMs } = this.#options;
    const session = this.#session;
    this.#behindTimer = null;
    if (image.index >= index || session === null) return;
    const { traffic } = session;
    const nowMs = clock.monotonicMs();
    if (traffic.receivedBytes > this.#handledBytes) this.#linkFreeSinceMs = Math.max(this.#linkFreeSinceMs, nowMs - traffic.silentMs);
    // The entry may have to travel from the leader to this controller first.
    const longestMs = Math.max(traffic.roundTripMs, roundTripMs() ?? 0);
    const leftMs = patienceLeftMs({ silentMs: nowMs - this.#linkFreeSinceMs, roundTripMs: longestMs }, BEHIND_MAX_MS, nowMs - sinceMs);
    if (leftMs > 0) {
      this.#behindTimer = clock.after(Math.ceil(leftMs), () => this.#checkBehind(index, sinceMs));
      return;
    }
    logger.info(
      { applied: image.index, committed: index },
      `The metadata from this controller are more than ${BEHIND_MAX_MS} ms behind; asking another one`,
    );
    session.close();
  }

  /** Applies the metadata deltas from one controller until the session ends.
   * @returns whether the controller sent any metadata; false if its metadata are older than the image, or of too low a level */
  async #serve(session: Session, controllerId: number): Promise<boolean> {
    const { nodeId, clock, image, applied, logger, onLeader } = this.#options;
    this.#session = session;
    this.#linkFreeSinceMs = clock.monotonicMs();
    this.#handledBytes = 0;
    let served = false;
    try {
      await session.send([pb.MetadataRequest.encode({ appliedIndex: image.index })]);
      for await (const frame of session.frames) {
        const delta = pb.MetadataDelta.decode(frame);
        this.#handledBytes = session.traffic.receivedBytes;
        if (delta.snapshot) this.#linkFreeSinceMs = clock.monotonicMs();
        if (delta.index < image.index) {
          logger.debug(
            { index: delta.index, applied: image.index },
            "The metadata from this controller are older than the broker's; asking another one",
          );
          return false;
        }
        if (delta.snapshot && delta.records.some(isOldLevel)) {
          logger.debug({ index: delta.index }, "This controller's metadata.version has yet to be raised; asking another one");
          return false;
        }
        served = true;
        const work = this.#apply(delta);
        // A large image arrives in parts with the same index, and is applied only with the last one.
        if (delta.complete) applied.track(delta.index, work);
        // Answers to clients wait for the applied index, so a demoted broker's disk must not hold that index back.
        if (image.brokers.get(nodeId)?.demotion) applied.stopWaiting();
        onLeader(delta.controllerId, delta.term);
        if (image.brokers.get(controllerId)?.demotion) this.#switchToLeader(delta);
      }
      return served;
    } finally {
      this.#session = null;
    }
  }

  /**
   * Leaves the controller of a demoted node, which passes a change on only when its own disk has it. This is tried once in each term,
   * because the leader may be out of reach.
   */
  #switchToLeader({ controllerId, term }: pb.MetadataDelta): void {
    if (controllerId === -1 || term <= this.#switchedInTerm) return;
    this.#switchedInTerm = term;
    this.#connector.prefer(controllerId);
  }

  async #apply(delta: pb.MetadataDelta): Promise<void> {
    const { image, applyToPartitions, onFatal } = this.#options;
    try {
      await applyToPartitions(image.apply(delta));
    } catch (error) {
      // A change that cannot be applied must not be skipped, because the broker would then act on wrong metadata. So its index never counts
      // as applied.
      onFatal(
        new Error(`Cannot apply the metadata at index ${delta.index}: ${messageOf(error)}`, {
          cause: error,
        }),
      );
      // Never resolves.
      await new Promise(() => {});
    }
  }
}

/** A broker must not act on such metadata: it would store data in formats that the cluster's earlier version cannot go back to. */
function isOldLevel({ record }: pb.MetadataRecord): boolean {
  return record.case === "feature" && record.value.name === "metadata.version" && record.value.level < metadataVersions.min;
}
