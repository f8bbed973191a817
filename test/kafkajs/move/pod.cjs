// One pod of a service that writes an invoice for each order. Its only link to the library is the name in LIBRARY.
const { LIBRARY, BROKERS, POD } = process.env;
const { Kafka, logLevel } = require(LIBRARY);

const kafka = new Kafka({ clientId: POD, brokers: BROKERS.split(","), logLevel: logLevel.NOTHING });
const producer = kafka.producer();
const consumer = kafka.consumer({ groupId: "billing", sessionTimeout: 10_000, heartbeatInterval: 300, maxWaitTimeInMs: 200 });

async function main() {
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (payload.restart) return;
    console.error(POD, payload.error);
    process.exit(1);
  });
  process.once("SIGTERM", () => void consumer.disconnect().then(() => producer.disconnect()));
  await Promise.all([producer.connect(), consumer.connect()]);
  await consumer.subscribe({ topics: ["orders"], fromBeginning: true });
  await consumer.run({
    async eachBatch({ batch }) {
      await producer.send({ topic: "invoices", messages: batch.messages.map(({ value }) => ({ key: value, value: POD })) });
    },
  });
}

void main();
