// Counts the records of "orders" by their last character and their second, exactly once: counter.ts BOOTSTRAP STATE_DIRECTORY
import { string } from "@ottla/client";
import { run, stream, tumbling } from "@ottla/streams";
import { WINDOW_MS } from "./shop.ts";

const [bootstrap = "", stateDirectory = ""] = process.argv.slice(2);
const counts = stream("orders", string())
  .groupBy((order) => order.slice(-1))
  .window(tumbling(WINDOW_MS, { grace: 0, emit: "on-close" }))
  .count()
  .to("counts");
const app = await run(counts, { bootstrap: bootstrap.split(","), id: "counting", instanceId: "counter", stateDirectory });
await app.finished;
