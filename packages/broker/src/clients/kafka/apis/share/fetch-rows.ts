import type { kafka, Uuid } from "@ottla/protocol";

const NO_RECORDS = new Uint8Array(0);

type Row = kafka.ShareFetchResponse["responses"][number]["partitions"][number];
type MutableRow = { -readonly [K in keyof Row]: Row[K] };

/** The rows of a response to ShareFetch, one for each partition that has records, an error, or acknowledgements. */
export class FetchRows {
  readonly #topics = new Map<Uuid, Map<number, MutableRow>>();

  /** The row of a partition, for the caller to fill in. It is created empty on first use. */
  getOrCreate(topicId: Uuid, partitionIndex: number): MutableRow {
    let ofTopic = this.#topics.get(topicId);
    if (!ofTopic) this.#topics.set(topicId, (ofTopic = new Map()));
    let row = ofTopic.get(partitionIndex);
    if (!row) {
      row = {
        partitionIndex,
        errorCode: 0,
        errorMessage: null,
        acknowledgeErrorCode: 0,
        acknowledgeErrorMessage: null,
        currentLeader: {},
        records: NO_RECORDS,
        acquiredRecords: [],
      };
      ofTopic.set(partitionIndex, row);
    }
    return row;
  }

  topics(): kafka.ShareFetchResponse["responses"] {
    return Array.from(this.#topics, ([topicId, rows]) => ({ topicId, partitions: [...rows.values()] }));
  }
}
