/** Charges each order and writes an invoice for it. Resolves with the function that stops the service. */
module.exports = async function startBilling(kafka, { orders, invoices, charge, ...consumerConfig }) {
  const producer = kafka.producer({ idempotent: true });
  const consumer = kafka.consumer(consumerConfig);
  await Promise.all([producer.connect(), consumer.connect()]);
  await consumer.subscribe({ topics: [orders], fromBeginning: true });
  await consumer.run({
    eachBatchAutoResolve: false,
    autoCommitThreshold: 5,
    partitionsConsumedConcurrently: 2,
    async eachBatch({ batch, resolveOffset, heartbeat, commitOffsetsIfNecessary, isRunning, isStale }) {
      for (const { key, value, offset } of batch.messages) {
        if (!isRunning() || isStale()) break;
        const invoice = await charge(JSON.parse(value));
        await producer.send({ topic: invoices, messages: [{ key, value: JSON.stringify(invoice) }] });
        resolveOffset(offset);
        await commitOffsetsIfNecessary();
        await heartbeat();
      }
    },
  });
  return () => consumer.disconnect().then(() => producer.disconnect());
};
