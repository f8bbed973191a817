// worker-program.ts BOOTSTRAP INPUT COPIES SUMS STATE_DIRECTORY: copies the numbers in INPUT with `runExactlyOnce`, and sums them by key
// with a stream program. It shares that work with the other processes, until its parent disconnects.
import { json, Ottla } from "@ottla/client";
import { run, stream } from "@ottla/streams";
import { NEWEST_KAFKA } from "./servers.ts";

const [bootstrap = "", input = "", copies = "", sums = "", stateDirectory = ""] = process.argv.slice(2);
process.once("disconnect", () => process.exit(1));

// A session timeout selects the classic protocol. The newest Kafka is to use KIP-848, for which the suite's brokers have the same timeout.
const session = process.env["ANY_KAFKA_VERSION"] === NEWEST_KAFKA ? {} : { sessionTimeoutMs: 10_000 };
const ottla = new Ottla({ bootstrap });
const copying = ottla.consumer({ group: copies, topics: [input], ...session }).runExactlyOnce({
  transactionTimeoutMs: 15_000,
  eachRecord: ({ key, value }, tx) => void tx.send(copies, { key, value }),
});
const program = stream(input, json<number>())
  .group()
  .aggregate(
    () => 0,
    (sum, n) => sum + n,
  )
  .to(sums);
const summing = await run(program, { bootstrap, id: sums, stateDirectory, sessionTimeoutMs: 10_000 });
await Promise.race([copying, summing.finished]);
process.exit(1);
