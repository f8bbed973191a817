// OpenTelemetry wraps the methods of this module's `Kafka`.
const Kafka = require("./src/index.js");

// The bundle exports getters, which `jest.spyOn` cannot replace, and `__esModule`, which would make a default import undefined.
module.exports = { ...require("../../index.cjs"), Kafka };
