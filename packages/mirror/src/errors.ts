/** A mirror command cannot continue. The message says what to do. */
export class MirrorError extends Error {
  readonly code:
    /** The flags select no topic, or none that the command could work on. */
    | "NO_TOPICS"
    /** The clusters are swapped, or are not the ones that the topics belong to. */
    | "WRONG_CLUSTER"
    /** A cluster does not answer, or rejects the connection. */
    | "CANNOT_CONNECT"
    /** The address for metrics cannot be used. */
    | "CANNOT_LISTEN"
    | "TOPIC_STOPPED"
    /** A failover would end the mirroring of a topic that is still being copied without a problem. */
    | "TOPIC_NOT_STOPPED"
    /** The producers of a topic pause for so long that the finish cannot wait to see whether they have stopped. */
    | "SLOW_TOPICS"
    | "SETTING_REJECTED"
    /** The logs of the source and the target no longer have the same history. */
    | "DIVERGED"
    /** The source has deleted records before they were copied. */
    | "RECORDS_DELETED"
    /** The finish has made the topics writable, but the source has, or may have, records that were not copied. */
    | "LATE_RECORDS"
    /** Something is not copied yet, and another attempt may succeed. */
    | "INCOMPLETE"
    /** A request was still under way when its command ended. */
    | "ENDED";

  constructor(code: MirrorError["code"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "MirrorError";
    this.code = code;
  }
}
