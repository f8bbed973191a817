/** Counts the records, bytes and events of one topic's partitions on this broker. */
export class TopicMetrics {
  readonly topic: string;
  messagesIn = 0;
  messagesOut = 0;
  bytesIn = 0;
  bytesOut = 0;
  /** For both request counters, a request counts once for each of its partitions. */
  produceRequests = 0;
  fetchRequests = 0;
  /** Compressed batches that were appended although their records were not checked. */
  uncheckedBatches = 0;
  /** Received by followers on this broker. */
  replicationBytesIn = 0;
  /** Sent by leaders on this broker. */
  replicationBytesOut = 0;
  /** How often the ISR of a partition that this broker leads has shrunk and expanded. */
  inSyncShrinks = 0;
  inSyncExpands = 0;
  /** How often this broker became the leader of a partition. */
  elections = 0;
  /** How often the log of a follower on this broker was truncated, and how many offsets were removed. */
  truncations = 0;
  truncatedRecords = 0;

  constructor(topic: string) {
    this.topic = topic;
  }

  recordAppend(records: number, bytes: number): void {
    this.messagesIn += records;
    this.bytesIn += bytes;
    this.produceRequests++;
  }

  recordFetch(records: number, bytes: number): void {
    this.messagesOut += records;
    this.bytesOut += bytes;
    this.fetchRequests++;
  }

  recordReplicationIn(bytes: number): void {
    this.replicationBytesIn += bytes;
  }

  recordReplicationOut(bytes: number): void {
    this.replicationBytesOut += bytes;
  }

  /** Counts a change in the number of in-sync replicas of a partition that this broker leads. */
  recordInSyncChange(before: number, now: number): void {
    if (now < before) this.inSyncShrinks++;
    else if (now > before) this.inSyncExpands++;
  }

  recordElection(): void {
    this.elections++;
  }

  recordTruncation(records: number): void {
    this.truncations++;
    this.truncatedRecords += records;
  }
}
