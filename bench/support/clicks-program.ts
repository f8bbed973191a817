// The programs of `bench/streams.ts`: clicks-program.ts BOOTSTRAP OUTPUT STATE_DIRECTORY. Runs the program that writes to the topic OUTPUT,
// until the parent process disconnects.
import { json, string } from "@ottla/client";
import { type Program, run, stream, tumbling } from "@ottla/streams";

const [, , bootstrap = "", output = "", stateDirectory = ""] = process.argv;
const clicks = stream("clicks", json<{ page: string; at: number }>(), { time: ({ at }) => at });
const programs: Readonly<Record<string, () => Program>> = {
  changed: () =>
    clicks
      .filter(({ page }) => page !== "")
      .map(({ page }) => ({ page }))
      .to("changed"),
  counted: () =>
    clicks
      .group()
      .window(tumbling("1m", { grace: 0 }))
      .count()
      .to("counted"),
  words: () =>
    stream("lines", string())
      .flatMap((text) => text.split(" "), string())
      .groupBy((word) => word)
      .count()
      .to("words"),
};
const program = programs[output];
if (program === undefined) throw new Error(`No program writes "${output}": there are ${Object.keys(programs).join(", ")}`);
const app = await run(program(), { bootstrap, id: output, stateDirectory });
process.once("disconnect", () => void app.close());
await app.finished;
