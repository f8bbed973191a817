const traceSender = require("./messageProducer.js");

/** @param {{ producer: import("../../../../index.cjs").Producer, cluster: object }} traced */
module.exports = ({ producer }) => ({ ...traceSender(producer), transaction: () => producer.transaction().then(traceSender) });
