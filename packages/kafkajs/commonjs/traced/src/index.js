// dd-trace replaces this module's export with a subclass.
const { Kafka: Untraced } = require("../../../index.cjs");
const traceConsumer = require("./consumer/index.js");
const traceProducer = require("./producer/index.js");

module.exports = class Kafka extends Untraced {
  producer(config) {
    return traceProducer({ producer: super.producer(config) });
  }

  consumer(config) {
    return traceConsumer({ consumer: super.consumer(config) });
  }
};
