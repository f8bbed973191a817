const traceSender = require("./messageProducer.js");

module.exports = ({ producer }) => ({ ...traceSender(producer), transaction: () => producer.transaction().then(traceSender) });
