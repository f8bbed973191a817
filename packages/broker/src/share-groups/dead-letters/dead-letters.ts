import { type Clock, type Codecs, delay, type Logger, messageOf, SLOWEST_BYTES_PER_MS } from "@ottla/host";
import type { ClusterImage, Topic } from "@ottla/metadata";
import { DEAD_LETTER_TOPIC_CONFIGS, encodeBatchSync, errorName, pb, ProtocolError, type RecordToEncode, services } from "@ottla/protocol";
import { groupConfig, type NodeConfig } from "@ottla/settings";
import type { AskBroker } from "../../ask-broker.ts";
import { ClientWarnings } from "../../client-warnings.ts";
import type { ControllerLink } from "../../membership/link.ts";
import { effectiveSettings } from "../../partition/settings.ts";
import { buildDeadLetter, readOriginals } from "./dead-letter-records.ts";
import { deadLetterTopic, requireDeadLetterName } from "./dead-letter-topic.ts";
import type { DeadRecord } from "../jobs/deliveries.ts";
import type { ShareRecordReader } from "../reading/record-reading.ts";
import type { SharePartition } from "../share-partition.ts";

/** Limit on the dead letters in one batch. */
const RECORDS_MAX = 500;
const TIMEOUT_MS = 8_000;
/** We wait this much longer than the timeout in the produce request, so that the leader's response to that timeout still arrives. */
const RESPONSE_SLACK_MS = 2_000;
/** The backoff before each retry of a failed write. If the last retry fails too, the records are skipped without a dead letter. */
const RETRY_PAUSES_MS = [1_000, 2_000, 4_000, 8_000, 16_000];
const WARN_EVERY_MS = 60_000;

export interface DeadLetterComponents {
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly config: NodeConfig;
  readonly image: ClusterImage;
  readonly controllerLink: Pick<ControllerLink, "command">;
  readonly logger: Logger;
  /** Reads the original records, whose content may be copied into the dead letters. */
  readonly records: ShareRecordReader;
  /** Sends requests with the identity of this broker, which may write into every topic. */
  readonly askBroker: AskBroker;
}

/**
 * Writes each {@link DeadRecord} to the dead-letter topic of its share group (KIP-1191). Once its dead letter is written, a record is
 * marked as finished and is never delivered again.
 */
export class DeadLetters {
  readonly #components: DeadLetterComponents;
  readonly #warnings: ClientWarnings;
  /** The partitions whose dead letters are being written. */
  readonly #busy = new Set<SharePartition>();
  readonly #closed = new AbortController();

  constructor(components: DeadLetterComponents) {
    this.#components = components;
    this.#warnings = new ClientWarnings(components.clock, components.logger, WARN_EVERY_MS);
  }

  /**
   * Starts to write the dead letters of a partition, unless they are being written already. If a write fails with an error that is not
   * retriable, or still fails after the last retry, its records are finished without a dead letter, so that the group is not blocked. A
   * warning is logged in that case.
   * @param onFinished called after each batch, so that the caller reports its records to the controllers as finished
   */
  startWriting(from: SharePartition, onFinished: () => void): void {
    if (this.#busy.has(from)) return;
    this.#busy.add(from);
    void this.#collect(from, onFinished).finally(() => this.#busy.delete(from));
  }

  close(): void {
    this.#closed.abort();
  }

  async #collect(from: SharePartition, onFinished: () => void): Promise<void> {
    let failures = 0;
    while (from.isOpen && !this.#closed.signal.aborted) {
      // The dead records that still need a dead letter.
      const dead = from.deliveries.deadRecords(RECORDS_MAX);
      if (dead.length === 0) return;
      // After a successful write, the written records are finished. If writing fails for good, all of `dead` are finished, without dead
      // letters.
      let writtenCount = 0;
      try {
        writtenCount = await this.#write(from, dead);
      } catch (error) {
        const pauseMs = RETRY_PAUSES_MS[failures++];
        const isRetriable = !(error instanceof ProtocolError) || error.retriable;
        if (isRetriable && pauseMs !== undefined) {
          await delay(this.#components.clock, pauseMs, this.#closed.signal).catch(() => {});
          continue;
        }
        this.#warn(from, dead, error);
      }
      failures = 0;
      const isWritten = writtenCount > 0;
      for (const { offset } of isWritten ? dead.slice(0, writtenCount) : dead)
        from.jobs.applyAt(offset, offset, { kind: "dead letter ended", isWritten });
      from.wakeNext();
      onFinished();
    }
  }

  /** Writes as many of the records as fit into a batch.
   * @returns how many records were written; 0 only if the group has no dead-letter topic
   * @throws ProtocolError, NetworkError */
  async #write(from: SharePartition, dead: readonly DeadRecord[]): Promise<number> {
    const { clock, config, image, records: recordReader } = this.#components;
    const settings = groupConfig(config, image.groupConfigs(from.group));
    const name = settings.errorsDeadletterqueueTopicName;
    // The group no longer has a dead-letter topic, so the records are finished without a dead letter.
    if (name === "") return 0;
    if (config.errorsDeadletterqueueAutoCreateTopicsEnable && !image.topicByName(name)) await this.#create(name);
    const topic = deadLetterTopic(config, image, name);
    const { maxMessageBytes } = effectiveSettings(config, image, topic);
    const copiesContent = settings.errorsDeadletterqueueCopyRecordEnable;
    // `count` is how many of `dead` this call handles: the originals are fetched in a single read, which may not cover all of them.
    const { originals, count } = copiesContent
      ? await readOriginals(recordReader, this.#components, from, dead)
      : { originals: null, count: dead.length };
    const letters = dead.slice(0, count).map((one) => buildDeadLetter(from, one, clock.wallMs(), originals?.get(one.offset)));
    // Halves the number of dead letters until their batch fits the topic's max.message.bytes. If even a single dead letter is too large, it
    // is sent with only the headers that say where the original record is.
    for (let fitting = letters.length; ; fitting = Math.ceil(fitting / 2)) {
      const batch = encodeBatchSync(letters.slice(0, fitting));
      if (batch.length > maxMessageBytes && fitting > 1) continue;
      const send = (records: Uint8Array): Promise<void> => this.#send(topic, from.partition.index % topic.partitions.length, records);
      const sendHeadersOnly = (): Promise<void> => send(encodeBatchSync(letters.slice(0, fitting).map(headersOnly)));
      if (batch.length > maxMessageBytes) await sendHeadersOnly();
      else
        await send(batch).catch((error: unknown) => {
          // A topic that validates schemas rejects the copies, but accepts records without key and value.
          if (!copiesContent || !(error instanceof ProtocolError) || error.error !== "INVALID_RECORD") throw error;
          return sendHeadersOnly();
        });
      return fitting;
    }
  }

  /** Creates a missing dead-letter topic. It appears in this broker's metadata a little later.
   * @throws ProtocolError */
  async #create(name: string): Promise<void> {
    requireDeadLetterName(this.#components.config, name);
    const settings = { ...DEAD_LETTER_TOPIC_CONFIGS, "errors.deadletterqueue.group.enable": "true" };
    const configs = Object.entries(settings).map(([setting, value]) => ({ name: setting, value }));
    const topics = [{ name, partitions: -1, replicationFactor: -1, assignments: [], configs }];
    const answer = await this.#components.controllerLink.command("createTopics", { topics, validateOnly: false }, TIMEOUT_MS);
    const { errorCode = 0, errorMessage = "" } = answer.topics[0] ?? {};
    if (errorCode !== 0 && errorName(errorCode) !== "TOPIC_ALREADY_EXISTS") throw new ProtocolError(errorName(errorCode), errorMessage);
  }

  /** @throws ProtocolError of the leader, NetworkError */
  async #send(topic: Topic, partition: number, records: Uint8Array): Promise<void> {
    const leader = topic.partitions[partition]?.leader ?? -1;
    if (leader < 0) throw new ProtocolError("LEADER_NOT_AVAILABLE", `Partition ${partition} of "${topic.name}" has no leader`);
    const partitions = [{ topicId: topic.idBytes, partition, records }];
    // The leader responds only once its followers have the batch, which takes long on a slow link. So the timeout grows with the size of
    // the batch: a retry after a timeout would write the dead letters twice.
    const timeoutMs = TIMEOUT_MS + Math.ceil(records.length / SLOWEST_BYTES_PER_MS);
    const request = pb.ProduceRequest.encode({ correlationId: 1, acks: -1, timeoutMs, partitions, transactionalId: "" });
    const answer = await this.#components.askBroker(
      leader,
      services.produce,
      [request],
      this.#closed.signal,
      timeoutMs + RESPONSE_SLACK_MS,
    );
    const { errorCode = -1, errorMessage = "" } = pb.ProduceResponse.decode(answer).partitions[0] ?? {};
    if (errorCode !== 0) throw new ProtocolError(errorName(errorCode), errorMessage);
  }

  #warn({ group, partition: { topicName: topic, index: partition } }: SharePartition, dead: readonly DeadRecord[], error: unknown): void {
    const offsets = dead.map(({ offset }) => offset);
    this.#warnings.warn(
      `dead letters ${group} ${topic}`,
      { group, topic, partition, offsets },
      () =>
        `Share group "${group}" has dropped ${dead.length} records of partition ${partition} of topic "${topic}", which could not be written to its dead-letter topic: ${messageOf(error)}`,
    );
  }
}

/** The dead letter for a record that the dead-letter topic does not accept: only the headers that say where the record is. */
function headersOnly({ timestamp, headers = [] }: RecordToEncode): RecordToEncode {
  return { key: null, value: null, timestamp, headers: headers.filter(({ key }) => key.startsWith("__dlq.")) };
}
