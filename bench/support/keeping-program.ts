// The program of `bench/state.ts`: keeping-program.ts BOOTSTRAP STATE_DIRECTORY VALUE_BYTES. Keeps a text of VALUE_BYTES for each key in
// its state.
import { randomBytes } from "node:crypto";
import { string } from "@ottla/client";
import { run, stream } from "@ottla/streams";

const [bootstrap = "", stateDirectory = "", valueBytes = ""] = process.argv.slice(2);
const length = Number(valueBytes);
// Parts of one long text differ from each other, and LevelDB does not compress them.
const text = randomBytes(length).toString("base64");
const program = stream("keys", string())
  .process<string, never>({
    name: "kept",
    state: string(),
    each(_, moment) {
      const at = Number(moment.key) % (text.length - length);
      moment.state = text.slice(at, at + length);
    },
  })
  .to("nothing");
const startedMs = performance.now();
const app = await run(program, { bootstrap, id: "keeping", stateDirectory });
// `run` resolves once the state is restored.
const openedMs = performance.now() - startedMs;
const tell = (): void => {
  const worked = app.status.partitions.reduce((sum, { position }) => sum + position, 0);
  process.send?.({ openedMs, worked }, undefined, undefined, () => {}); // nobody listens any more
};
const telling = setInterval(tell, 50);
process.once("disconnect", () => {
  clearInterval(telling);
  void app.close();
});
await app.finished;
