import { type Clock, CoalescedJob } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { type AcceptsSchema, ProtocolError, type RecordWithoutSchema, SchemaIdScan } from "@ottla/protocol";
import type { TopicSettings } from "@ottla/settings";
import type { ControllerLink } from "../membership/link.ts";

/** However many records have unknown ids, a broker asks the controllers no more often than this. */
const CATCH_UP_EVERY_MS = 10;

interface ValidatedPartition {
  readonly topicName: string;
  readonly index: number;
  readonly settings: TopicSettings;
}

/**
 * Checks that produced records name schemas of their topic's subjects. A schema may have been registered through another node a moment ago,
 * so an id counts as unknown only after a catch-up with the controllers that began after its batch arrived.
 */
export class SchemaValidation {
  /** For a test cluster, whose reset clears the registry while clients go on using their ids. */
  wasRegistered: (subject: string, id: number | string) => boolean = () => false;
  readonly #clock: Clock;
  readonly #image: ClusterImage;
  readonly #controllerLink: Pick<ControllerLink, "waitUntilCaughtUp">;
  readonly #catchUp = new CoalescedJob(() => this.#catchUpOnce());
  #nextCatchUpMs = -Infinity;
  #begun = 0;
  #lastEnded = 0;
  #lastSucceeded = 0;

  constructor(clock: Clock, image: ClusterImage, controllerLink: Pick<ControllerLink, "waitUntilCaughtUp">) {
    this.#clock = clock;
    this.#image = image;
    this.#controllerLink = controllerLink;
  }

  /** Marks the arrival of a batch: the number of catch-ups that have begun. */
  get arrival(): number {
    return this.#begun;
  }

  /** @returns null if the topic validates nothing */
  newScan({ topicName, settings }: ValidatedPartition): SchemaIdScan | null {
    if (!settings.confluentValueSchemaValidation && !settings.confluentKeySchemaValidation) return null;
    const inSubject = (subject: string): AcceptsSchema => {
      return (id) => this.#image.schemas.isRegistered(subject, id) || this.wasRegistered(subject, id);
    };
    return new SchemaIdScan({
      key: settings.confluentKeySchemaValidation ? inSubject(`${topicName}-key`) : null,
      value: settings.confluentValueSchemaValidation ? inSubject(`${topicName}-value`) : null,
    });
  }

  /** Whether this broker knows all schemas that were registered before the batch arrived. */
  isCaughtUp(arrival: number): boolean {
    return this.#lastSucceeded > arrival;
  }

  /** Batches that waited behind another one share its catch-up, even a failed one.
   * @returns the same as {@link isCaughtUp} afterwards */
  async catchUp(arrival: number): Promise<boolean> {
    if (this.#lastEnded <= arrival) await this.#catchUp.run();
    return this.isCaughtUp(arrival);
  }

  async #catchUpOnce(): Promise<boolean> {
    const pauseMs = this.#nextCatchUpMs - this.#clock.monotonicMs();
    if (pauseMs > 0) await new Promise<void>((resolve) => this.#clock.after(pauseMs, resolve));
    this.#nextCatchUpMs = this.#clock.monotonicMs() + CATCH_UP_EVERY_MS;
    const number = ++this.#begun;
    const succeeded = await this.#controllerLink.waitUntilCaughtUp();
    this.#lastEnded = Math.max(this.#lastEnded, number);
    if (succeeded) this.#lastSucceeded = Math.max(this.#lastSucceeded, number);
    return succeeded;
  }
}

/** @returns null if nothing was found */
export function invalidRecordsError({ topicName, index }: ValidatedPartition, found: readonly RecordWithoutSchema[]): ProtocolError | null {
  const [first] = found;
  if (first === undefined) return null;
  const { part, id } = first;
  const subject = `subject "${topicName}-${part}"`;
  const what =
    id === null
      ? `has no schema id, which confluent.${part}.schema.validation requires; write it with a schema of ${subject}`
      : `has schema ${typeof id === "number" ? "id" : "guid"} ${id}, which is not registered for ${subject} as confluent.${part}.schema.validation requires; register the schema there`;
  const others = found.length > 1 ? ` (the first of ${found.length} found)` : "";
  const records = found.map((each) => each.index);
  return new ProtocolError(
    "INVALID_RECORD",
    `Cannot append to partition ${index} of topic ${topicName}: the ${part} of record ${first.index} in the batch${others} ${what}`,
    { notAppended: true, records, details: { invalidRecords: { indexes: records } } },
  );
}

/** Of the retriable errors, this is the one after which all Kafka producers resend the batch, in order. */
export function schemasUnavailableError({ topicName, index }: ValidatedPartition): ProtocolError {
  return new ProtocolError(
    "NOT_ENOUGH_REPLICAS",
    `Cannot append to partition ${index} of topic ${topicName}: a record has a schema id that this broker does not know, and the controllers cannot be asked for it; try again`,
    { notAppended: true },
  );
}
