import { type DialledConnection, NetworkError } from "@ottla/host";
import { encodeBatchSync, type ErrorName, errorName, kafka, type pb, ProtocolError } from "@ottla/protocol";

const { apis } = kafka;

type Producer = pb.TransactionalProducer;

interface Place {
  readonly topic: string;
  readonly partition: number;
}

/**
 * Sends the requests of a producer with transactions v1 over one connection, each exactly once. Tests use it to play clients that, unlike
 * `@ottla/client`, keep their epoch whatever happens. The methods resolve with the response's error, and reject with a NetworkError.
 */
export class TransactionsV1Connection {
  readonly #connection: DialledConnection;
  readonly #responses: AsyncIterator<Uint8Array>;
  readonly #clientId: string;
  #lastResponse: Promise<unknown> = Promise.resolve();

  constructor(connection: DialledConnection, clientId = "transactions-v1") {
    this.#clientId = clientId;
    this.#connection = connection;
    this.#responses = connection.frames[Symbol.asyncIterator]();
  }

  /** Names the client's software, as Java's client and librdkafka do on each connection. */
  async nameSoftware(): Promise<void> {
    await this.request(apis.apiVersions, 3, { clientSoftwareName: "transactions-v1", clientSoftwareVersion: "1" });
  }

  /** Authenticates with SASL PLAIN. */
  async authenticate({ user, password }: { readonly user: string; readonly password: string }): Promise<void> {
    await this.request(apis.saslHandshake, 1, { mechanism: "PLAIN" });
    await this.request(apis.saslAuthenticate, 1, { authBytes: Buffer.from(`\0${user}\0${password}`) });
  }

  /** @throws ProtocolError */
  async initProducerId(transactionalId: string, transactionTimeoutMs: number): Promise<Producer> {
    const { errorCode, producerId, producerEpoch } = await this.request(apis.initProducerId, 1, { transactionalId, transactionTimeoutMs });
    if (errorCode !== 0) throw new ProtocolError(errorName(errorCode), `Cannot initialize producer "${transactionalId}"`);
    return { transactionalId, producerId, producerEpoch };
  }

  async addPartition(producer: Producer, { topic, partition }: Place): Promise<ErrorName> {
    const topics = [{ name: topic, partitions: [partition] }];
    const { resultsByTopic } = await this.request(apis.addPartitionsToTxn, 3, { ...producer, topics });
    return errorName(resultsByTopic[0]?.resultsByPartition[0]?.partitionErrorCode ?? -1);
  }

  async addOffsets(producer: Producer, groupId: string): Promise<ErrorName> {
    return errorName((await this.request(apis.addOffsetsToTxn, 3, { ...producer, groupId })).errorCode);
  }

  async commitOffset(producer: Producer, groupId: string, { topic, partition }: Place, offset: number): Promise<ErrorName> {
    const topics = [{ name: topic, partitions: [{ partitionIndex: partition, committedOffset: offset, committedMetadata: "" }] }];
    const response = await this.request(apis.txnOffsetCommit, 2, { ...producer, groupId, topics });
    return errorName(response.topics[0]?.partitions[0]?.errorCode ?? -1);
  }

  async produce(
    { transactionalId, ...identity }: Producer,
    { topic, partition }: Place,
    { value, sequence, timestamp }: { readonly value: string; readonly sequence: number; readonly timestamp: number },
  ): Promise<ErrorName> {
    const batch = { ...identity, baseSequence: sequence, isTransactional: true };
    const records = encodeBatchSync([{ key: null, value: Buffer.from(value), timestamp }], batch);
    const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }];
    const { responses } = await this.request(apis.produce, 6, { transactionalId, acks: -1, timeoutMs: 5_000, topicData });
    return errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1);
  }

  async end(producer: Producer, how: "commit" | "abort"): Promise<ErrorName> {
    return errorName((await this.request(apis.endTxn, 3, { ...producer, committed: how === "commit" })).errorCode);
  }

  close(): void {
    this.#connection.close({ code: "ABANDONED", message: "the producer has left this connection" });
  }

  /** Sends any request, and resolves with the whole response. */
  async request<Written, Read>(api: kafka.Api<unknown, never, Written, Read>, version: number, request: Written): Promise<Read> {
    const header = { correlationId: 1, clientId: this.#clientId, unknownTags: [] };
    const sent = this.#connection.send(kafka.encodeRequest(api, version, header, request));
    const received = this.#lastResponse.then(() => this.#responses.next());
    this.#lastResponse = received;
    const [, response] = await Promise.all([sent, received]);
    if (response.done === true) throw new NetworkError(await this.#connection.closed);
    return kafka.decodeResponse(api, version, response.value).body;
  }
}
