/** @import { Producer, ProducerBatch, ProducerRecord } from "../../../../index.cjs" */

/** Sentry rewrites the function of this name in this file, and starts a span for each message in its first argument.
 * @type {<Argument, Result>(batch: ProducerBatch, send: (argument: Argument) => Result, argument: Argument) => Result} */
const sendBatch = (_batch, send, argument) => send(argument);

/** @template {Pick<Producer, "send" | "sendBatch">} Sender
 * @param {Sender} sender */
module.exports = (sender) => ({
  ...sender,
  /** @param {ProducerRecord} record */
  send: (record) => sendBatch({ topicMessages: [record] }, sender.send, record),
  /** @param {ProducerBatch} batch */
  sendBatch: (batch) => sendBatch(batch, sender.sendBatch, batch),
});
