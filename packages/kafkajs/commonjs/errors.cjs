// kafkajs/src/errors. It is a module of its own, so that a test that mocks kafkajs still gets the real classes here.
const { KafkaJSError } = require("./index.cjs");

/** @param {unknown} error */
const isKafkaJSError = (error) => error instanceof KafkaJSError;
/** @param {{ type: string }} error */
const isRebalancing = ({ type }) => ["ILLEGAL_GENERATION", "NOT_COORDINATOR_FOR_GROUP", "REBALANCE_IN_PROGRESS"].includes(type);

module.exports = { ...require("./index.cjs"), isKafkaJSError, isRebalancing };
