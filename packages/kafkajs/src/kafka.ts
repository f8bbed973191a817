import { createAdmin } from "./admin/admin.ts";
import type { Admin, AdminConfig } from "./api/admin.ts";
import type { KafkaConfig, Logger } from "./api/client.ts";
import type { Consumer, ConsumerConfig } from "./api/consumer.ts";
import type { Producer, ProducerConfig } from "./api/producer.ts";
import { createConsumer } from "./consumer/consumer.ts";
import { replacedCodecs } from "./producer/compression.ts";
import { createProducer } from "./producer/producer.ts";
import { createLogger } from "./session/logger.ts";
import { IgnoredOptions } from "./session/options.ts";
import type { Shared } from "./session/session.ts";

const OPTIONS = ["brokers", "clientId", "ssl", "sasl", "socketFactory", "requestTimeout", "retry", "logLevel", "logCreator"];
/** Not a private field, which a Proxy around the object cannot read, and a mock cannot satisfy. commonjs/traced reads it too. */
const SHARED = Symbol.for("@ottla/kafkajs.shared");

/**
 * The configuration of a cluster. It opens no connection itself. Its producers, consumers and admins are plain objects whose functions
 * do not use `this`, because programs destructure them and tracers replace them.
 */
export class Kafka {
  /** @internal */
  readonly [SHARED]: () => Shared;

  constructor(config: KafkaConfig) {
    const logger = createLogger(config.logLevel, config.logCreator);
    const shared: Shared = { config: { ...config }, logger, ignored: new IgnoredOptions(logger), members: new Set() };
    shared.ignored.check(config, OPTIONS);
    // A function, so that printing the object does not print the password.
    this[SHARED] = () => {
      for (const name of replacedCodecs()) shared.ignored.add(`CompressionCodecs[${name}]`, "all codecs are built in");
      return shared;
    };
  }

  producer(config: ProducerConfig = {}): Producer {
    return createProducer(this[SHARED](), config);
  }

  consumer(config: ConsumerConfig): Consumer {
    return createConsumer(this[SHARED](), { ...config });
  }

  admin(config: AdminConfig = {}): Admin {
    return createAdmin(this[SHARED](), config);
  }

  logger(): Logger {
    return this[SHARED]().logger;
  }
}
