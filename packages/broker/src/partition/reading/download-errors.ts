import { messageOf } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";
import { DamagedObjectError } from "@ottla/remote";

/** The records are being downloaded. The fetches that wait at the partition are woken when that ends. */
export class DownloadPendingError extends ProtocolError {
  /** Never rejects. */
  readonly ended: Promise<void>;
  /** The monotonic time at which the download was requested. */
  readonly startedMs: number;

  constructor(partition: string, offset: number, { ended, startedMs }: Pick<DownloadPendingError, "ended" | "startedMs">) {
    super("OFFSET_NOT_AVAILABLE", `Offset ${offset} of ${partition} is still being downloaded from the object store: try again`);
    this.name = "DownloadPendingError";
    this.ended = ended;
    this.startedMs = startedMs;
  }
}

/** The object store did not deliver tiered records. */
export class RemoteReadError extends ProtocolError {
  /** @param action such as "read offset 5 of partition 0 of topic orders"
   * @param offsets those that may be affected, if they are known */
  constructor(action: string, cause: unknown, offsets?: { readonly from: number; readonly until: number }) {
    const isDamaged = cause instanceof DamagedObjectError;
    const damaged = isDamaged ? offsets : undefined;
    const range = damaged === undefined ? "" : `Offsets ${damaged.from} to ${damaged.until - 1} are affected. `;
    const advice = isDamaged
      ? `${range}ottla backup status lists what is missing, and says how to put it back or give it up`
      : "Records on the brokers' disks can still be read; try again";
    super("KAFKA_STORAGE_ERROR", `Cannot ${action} from tiered storage: ${messageOf(cause)}. ${advice}`, {
      cause,
      ...(damaged && { details: { damagedOffsets: { fromOffset: damaged.from, untilOffset: damaged.until } } }),
    });
    this.name = "RemoteReadError";
  }
}
