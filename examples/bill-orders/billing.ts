import { Kafka, type KafkaConfig } from "kafkajs";

interface Order {
  readonly id: number;
  readonly total: number;
}

export interface Billing {
  stop(): Promise<void>;
}

/** Makes an invoice of each order: reads the topic "orders" and writes to "invoices". */
export async function startBilling(config: KafkaConfig): Promise<Billing> {
  const kafka = new Kafka({ clientId: "billing", ...config });
  // kafkajs stops only between two waits, which take 5 s by default.
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 500 });
  // Not idempotent: after an error, kafkajs gives the next record the sequence of the one that failed, and the broker then takes it for a
  // repetition and drops it.
  // So an invoice may come twice, and whoever pays it goes by the number of the order.
  const producer = kafka.producer();
  await Promise.all([consumer.connect(), producer.connect()]);
  await consumer.subscribe({ topics: ["orders"], fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message }) => {
      const { id, total } = JSON.parse(String(message.value)) as Order;
      await producer.send({ topic: "invoices", messages: [{ key: message.key, value: JSON.stringify({ order: id, total }) }] });
    },
  });
  return {
    stop: async () => {
      await consumer.disconnect();
      await producer.disconnect();
    },
  };
}
