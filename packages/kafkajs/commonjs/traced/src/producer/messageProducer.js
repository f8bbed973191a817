// Sentry rewrites the function of this name in this file, and starts a span for each message in its first argument.
const sendBatch = (_batch, send, argument) => send(argument);

module.exports = (sender) => ({
  ...sender,
  send: (record) => sendBatch({ topicMessages: [record] }, sender.send, record),
  sendBatch: (batch) => sendBatch(batch, sender.sendBatch, batch),
});
