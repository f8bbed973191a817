import { string } from "@ottla/client";
import { run, stream } from "@ottla/streams";
import { explore } from "@ottla/test";
import { expect, test, vi } from "vitest";

test("explore stops early with a warning when its test would otherwise time out", { timeout: 200_000 }, async () => {
  using warnings = vi.spyOn(process, "emitWarning").mockReturnValue();
  // Each seed seems to take 100 s.
  let nowMs = 0;
  using _clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const explored = await explore({ topics: ["orders"], brokers: 1, faultSeconds: 0, seconds: 1000 }, () => (nowMs += 100_000));
  expect(explored).toEqual({ seeds: 1 });
  expect(warnings).toHaveBeenCalledWith(expect.any(String), { code: "OTTLA_EXPLORE_CUT_SHORT" });
});

test.each([{}, { imitate: "kafka-3.9" }] as const)(
  "a program of @ottla/streams counts each order once, although it is killed (%j)",
  async (cluster) => {
    await explore({ ...cluster, topics: ["orders", "counts"], seeds: 1, faultSeconds: 5 }, ({ spawn, crash, check }) => {
      spawn(
        "shop",
        async (ottla) => {
          const producer = ottla.producer();
          for (let id = 0; id < 12; id++) {
            await producer.send("orders", { key: id % 3 === 0 ? "ann" : "bob", value: "tea" });
            await new Promise((resolve) => setTimeout(resolve, 400));
          }
        },
        { dies: false },
      );
      spawn("counter", async (_, connection) => {
        const counts = stream("orders", string()).group().count().to("counts");
        await using app = await run(counts, { ...connection, id: "counter" });
        await app.finished;
      });
      setTimeout(() => crash("counter"), 3000);
      check("each order is counted once", (topics) => {
        expect(Object.fromEntries(topics("counts").map(({ key, value }) => [key, Number(value)]))).toEqual({ ann: 4, bob: 8 });
      });
    });
  },
);
