import { type pb, ProtocolError } from "@ottla/protocol";
import type { Replica } from "../replica.ts";

/** The error for everything that has to wait for a transaction in doubt. */
export function inDoubtError(
  { name, topicName, index }: Pick<Replica, "name" | "topicName" | "index">,
  { producerId, firstOffset }: pb.InDoubtTransaction,
): ProtocolError {
  return new ProtocolError(
    "KAFKA_STORAGE_ERROR",
    `The transaction of producer ${producerId} at offset ${firstOffset} of ${name} is in doubt: the log has lost its end marker, and the controllers no longer know its outcome. Its producer and read_committed consumers cannot go on until an operator runs "ottla transaction resolve ${topicName} ${index} ${firstOffset}" with --commit or --abort`,
    { notAppended: true },
  );
}

/** @param others the partition's transactions in doubt, the oldest first */
export function notInDoubtError(partition: string, firstOffset: number, [oldest]: readonly pb.InDoubtTransaction[]): ProtocolError {
  const hint = oldest === undefined ? "it has none" : `its oldest begins at offset ${oldest.firstOffset}`;
  return new ProtocolError(
    "INVALID_TXN_STATE",
    `No transaction in doubt begins at offset ${firstOffset} of ${partition}; ${hint}. An earlier attempt may have resolved it`,
  );
}
