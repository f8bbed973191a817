// In serverless mode the agent connects to nothing. This prints the number of calls of each metric at exit.
import { createRequire } from "node:module";

Object.assign(process.env, {
  NEW_RELIC_SERVERLESS_MODE_ENABLED: "true",
  NEW_RELIC_HOST: "127.0.0.1",
  NEW_RELIC_APP_NAME: "shop",
  NEW_RELIC_ACCOUNT_ID: "1",
  NEW_RELIC_LOG_ENABLED: "false",
  NEW_RELIC_FEATURE_FLAG_KAFKAJS_INSTRUMENTATION: "true",
});
for (const platform of ["AWS", "AZURE", "GCP", "PCF", "DOCKER", "KUBERNETES"])
  process.env[`NEW_RELIC_UTILIZATION_DETECT_${platform}`] = "false";
const newrelic = createRequire(import.meta.url)("newrelic");

// It records sends only within a transaction of its own.
globalThis.aroundSends = (send) => newrelic.startBackgroundTransaction("sends", send);
const names = [];
newrelic.agent.prependListener("transactionFinished", ({ metrics }) => {
  for (const [name, { callCount }] of Object.entries(metrics.unscoped)) names.push(`${name}: ${callCount}`);
});
process.on("exit", () => console.log(JSON.stringify(names)));
