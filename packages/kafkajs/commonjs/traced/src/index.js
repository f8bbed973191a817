// dd-trace replaces this module's export with a subclass.
const { Kafka: Untraced } = require("../../../index.cjs");
const traceConsumer = require("./consumer/index.js");
const traceProducer = require("./producer/index.js");

/** dd-trace and OpenTelemetry wrap both functions, and read `cluster.brokerPool.metadata.clusterId` from their argument. */
const clusterOf = (kafka) => ({ brokerPool: { metadata: kafka[Symbol.for("@ottla/kafkajs.shared")]() } });

module.exports = class Kafka extends Untraced {
  producer(config) {
    return traceProducer({ producer: super.producer(config), cluster: clusterOf(this) });
  }

  consumer(config) {
    return traceConsumer({ consumer: super.consumer(config), cluster: clusterOf(this) });
  }
};
