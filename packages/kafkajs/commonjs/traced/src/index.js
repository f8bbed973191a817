// dd-trace replaces this module's export with a subclass.
const { Kafka: Untraced } = require("../../../index.cjs");
const traceConsumer = require("./consumer/index.js");
const traceProducer = require("./producer/index.js");

/** dd-trace and OpenTelemetry wrap both functions, and read `cluster.brokerPool.metadata.clusterId` from their argument.
 * @param {object} kafka */
const clusterOf = (kafka) => ({ brokerPool: { metadata: Reflect.get(kafka, Symbol.for("@ottla/kafkajs.shared")).call(kafka) } });

module.exports = class Client extends Untraced {
  /** New Relic rewrites the constructor of the class of this name in this file.
   * @param {import("../../../index.cjs").KafkaConfig} config */
  // oxlint-disable-next-line no-useless-constructor
  constructor(config) {
    super(config);
  }

  /** @override @param {import("../../../index.cjs").ProducerConfig} [config] */
  producer(config) {
    return traceProducer({ producer: super.producer(config), cluster: clusterOf(this) });
  }

  /** @override @param {import("../../../index.cjs").ConsumerConfig} config */
  consumer(config) {
    return traceConsumer({ consumer: super.consumer(config), cluster: clusterOf(this) });
  }
};
