import { KafkaJSError, KafkaJSNonRetriableError } from "../api/errors.ts";
import type { Producer, ProducerConfig } from "../api/producer.ts";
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

  function requireConnected(): ConnectedProducer {
    // Programs look for these words, and connect again.
    if (connected === null) throw new KafkaJSError("The producer is disconnected");
    return connected;
  }

  return {
    ...session.instrumentation,
    ...senderOf((batch, parts) => requireConnected().send(batch, parts, null)),
    isIdempotent: () => idempotent,

    connect: () =>
      session.connect(async () => {
        if (connected !== null) return;
        connected = new ConnectedProducer(session, config, partitioner);
        // An empty transaction fences earlier processes with this id, and aborts what they left open.
        if (config.transactionalId) await connected.transactional.transaction(() => {});
      }),

    disconnect() {
      const finishing = connected?.handOver();
      connected = null;
      lastTransaction?.abandon();
      return session.disconnect(finishing);
    },

    async transaction() {
      if (!config.transactionalId) throw invalid("transactionalId", config.transactionalId, "a name, for a producer with transactions");
      if (lastTransaction?.isActive)
        throw new KafkaJSNonRetriableError("This producer has an open transaction: commit or abort that first");
      lastTransaction = new TransactionHandle(session, requireConnected());
      return lastTransaction.api;
    },
  };
}
