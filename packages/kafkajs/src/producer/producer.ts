import { delay, onAbort } from "@ottla/runtime";
import { KafkaJSError, KafkaJSNonRetriableError } from "../api/errors.ts";
import type { Producer, ProducerConfig, Transaction } from "../api/producer.ts";
import { invalid } from "../session/options.ts";
import { Session, SESSION_OPTIONS, type Shared } from "../session/session.ts";
import { ConnectedProducer, senderOf } from "./connected-producer.ts";
import { Partitioners } from "./partitioners.ts";
import { TransactionHandle } from "./transaction.ts";

const OPTIONS = [...SESSION_OPTIONS, "idempotent", "transactionalId", "transactionTimeout", "createPartitioner"];

export function createProducer(shared: Shared, config: ProducerConfig): Producer {
  shared.ignored.check(config, OPTIONS);
  const session = new Session("producer", shared, config);
  const { idempotent = false } = config;
  if (idempotent && session.retry.retries < 1)
    throw invalid("retry.retries", session.retry.retries, "at least 1 for an idempotent producer");
  const partitioner = (config.createPartitioner ?? Partitioners.DefaultPartitioner)();
  let connected: ConnectedProducer | null = null;
  let lastTransaction: TransactionHandle | null = null;
  let pendingDisconnects = 0;
  let moved = Promise.resolve();
  const sender = senderOf((batch, parts) => requireConnected().send(batch, parts, null));

  function requireConnected(): ConnectedProducer {
    if (connected !== null) return connected;
    if (pendingDisconnects > 0) throw new KafkaJSNonRetriableError("Cannot use the producer: disconnect has been called");
    // Programs look for these words, and connect again.
    throw new KafkaJSError("The producer is disconnected");
  }

  function open(): ConnectedProducer {
    const opened = new ConnectedProducer(session, config, partitioner);
    onAbort(opened.connection.replaced, () => void (moved = moveToNewCluster(opened)));
    return opened;
  }

  async function moveToNewCluster(old: ConnectedProducer): Promise<void> {
    const { ottla, cluster } = old.connection;
    await Promise.all([ottla.close(), old.handOver()]);
    // The rejections of the closed client take several microtasks to arrive.
    await delay(cluster.host.clock, 0);
    if (connected === old) connected = open();
    old.resends.releaseTo(sender);
  }

  function begin(): Promise<Transaction> {
    if (lastTransaction?.isActive) throw new KafkaJSNonRetriableError("This producer has an open transaction: commit or abort that first");
    lastTransaction = new TransactionHandle(session, requireConnected());
    return lastTransaction.api;
  }

  return {
    ...session.instrumentation,
    ...sender,
    isIdempotent: () => idempotent,

    connect: () => session.connect(() => (connected ??= open())),

    disconnect() {
      const finishing = connected?.handOver();
      connected = null;
      lastTransaction?.abandon();
      pendingDisconnects++;
      return session.disconnect(finishing).finally(() => pendingDisconnects--);
    },

    async transaction() {
      if (!config.transactionalId) throw invalid("transactionalId", config.transactionalId, "a name, for a producer with transactions");
      const { replaced } = requireConnected().connection;
      return begin().catch((error: unknown) => (replaced.aborted ? moved.then(begin) : Promise.reject(error)));
    },
  };
}
