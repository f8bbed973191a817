import type { OffsetSource, Producer, Transaction as ClientTransaction } from "@ottla/client";
import { Commits } from "@ottla/client/internal";
import { KafkaJSError, KafkaJSNonRetriableError } from "../api/errors.ts";
import type { Transaction } from "../api/producer.ts";
import { flattenOffsets, parseOffsets } from "../session/offset-lists.ts";
import { nameOf } from "../session/options.ts";
import type { RunningMember, Session } from "../session/session.ts";
import { type ConnectedProducer, senderOf } from "./connected-producer.ts";

/** Makes a handle of the client's transaction, whose callback waits until the program commits or aborts. */
export class TransactionHandle {
  /** Resolves once the transaction has begun. */
  readonly api: Promise<Transaction>;
  readonly #session: Session;
  readonly #connected: ConnectedProducer;
  /** The calls that are pending or have failed. The client does not know those that wait or fail in this layer. */
  readonly #unconfirmed = new Set<Promise<unknown>>();
  #state: "active" | "ended" | "failed" = "active";
  #decide: (commits: boolean) => void = () => {};
  #ended: Promise<void> = Promise.resolve();

  constructor(session: Session, connected: ConnectedProducer) {
    this.#session = session;
    this.#connected = connected;
    const decision = new Promise<boolean>((resolve) => (this.#decide = resolve));
    this.api = new Promise((resolve, reject) => {
      this.#ended = this.#run(decision, resolve);
      this.#ended.catch(reject);
    });
  }

  get isActive(): boolean {
    return this.#state === "active";
  }

  /** Aborts unless the program has decided. Readers would otherwise wait for the timeout of the transaction. */
  abandon(): void {
    if (!this.isActive) return;
    this.#state = "failed";
    this.#decide(false);
  }

  async #run(decision: Promise<boolean>, onBegun: (api: Transaction) => void): Promise<void> {
    let abort: Error | undefined;
    try {
      const producer = this.#connected.transactional;
      await producer.transaction(async (transaction) => {
        onBegun(this.#apiOf(producer, transaction));
        if (!(await decision)) throw (abort = new KafkaJSNonRetriableError("The program has aborted the transaction"));
        await Promise.all(this.#unconfirmed);
      });
    } catch (error) {
      if (error === abort) return;
      this.#state = "failed";
      this.#connected.connection.replaced.throwIfAborted();
      throw this.#session.translate(error);
    }
  }

  #apiOf(producer: Producer, target: ClientTransaction): Transaction {
    const route = { producer, target, hasResults: true };
    const sender = senderOf((batch, parts) => this.#track(async () => this.#connected.send(batch, parts, route)));
    return Object.assign(sender, {
      sendOffsets: async (offsets: OffsetsOfGroup) => this.#track(() => this.#sendOffsets(target, offsets)),
      commit: () => this.#end({ commits: true }),
      // Programs abort in the `catch` around their commit, where a second error would hide the first.
      abort: async () => (this.#state === "failed" ? undefined : this.#end({ commits: false })),
      isActive: () => this.isActive,
    });
  }

  #track<T>(call: () => Promise<T>): Promise<T> {
    this.#checkActive();
    const result = call();
    this.#unconfirmed.add(result);
    result.then(() => this.#unconfirmed.delete(result)).catch(() => {});
    return result;
  }

  async #end({ commits }: { readonly commits: boolean }): Promise<void> {
    this.#checkActive();
    this.#state = "ended";
    this.#decide(commits);
    await this.#ended;
  }

  async #sendOffsets(target: ClientTransaction, given: OffsetsOfGroup): Promise<void> {
    const group = nameOf("consumerGroupId", given.consumerGroupId);
    const offsets = parseOffsets(flattenOffsets(given));
    if (offsets.length === 0) return;
    const { cluster, topics } = this.#connected.connection;
    const members = (): RunningMember[] => [...this.#session.shared.members].filter((member) => member.group === group);
    // The producer may have moved during the consumer's callback. In the new cluster, these offsets would skip other messages.
    const elsewhere = members().find((member) => member.cluster.id !== cluster.id);
    if (elsewhere !== undefined)
      throw new KafkaJSError(
        `Cannot commit offsets in cluster ${cluster.id}: group "${group}" has read from cluster ${elsewhere.cluster.id}; abort the transaction`,
      );
    const commitWithin: OffsetSource["commitWithin"] = async (transaction) => {
      const toStore = await Promise.all(
        offsets.map(async (each) => ({ ...each, partition: await topics.unreadPartition(each.topic, each.partition) })),
      );
      await new Commits(cluster, group).storeInTransaction(transaction, toStore);
      transaction.endListeners.push((outcome) => {
        if (outcome !== "committed") return;
        for (const member of members()) for (const { partition, offset } of toStore) member.onCommitted(partition.label, offset);
      });
      return true;
    };
    await target.commitOffsets({ commitWithin }).catch((error: unknown) => Promise.reject(this.#session.translate(error)));
  }

  #checkActive(): void {
    if (!this.isActive) throw new KafkaJSNonRetriableError("This transaction has ended: begin another one with producer.transaction()");
  }
}

type OffsetsOfGroup = Parameters<Transaction["sendOffsets"]>[0];
