import { readFileSync } from "node:fs";
import { string } from "@ottla/client";
import { sessions, stream, tumbling } from "@ottla/streams";
import { expect, test } from "vitest";
import { simulated } from "../simulated.test.kit.ts";
import { clicksAt, type StoredTopics, timedProgram } from "./timed-program.ts";

const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");

// Each file is what `write-topics.ts` has let one commit write, and never changes. The windows of bob are still open from format 3 on.
test.for([
  { format: 2, commit: "75b6517", clicksOfBob: 1 },
  { format: 3, commit: "9b02e498", clicksOfBob: 2 },
  { format: 4, commit: "710f6945", clicksOfBob: 2 },
])(
  "an application continues on the topics of commit $commit, and emits each window once and whole",
  { tags: "slow" },
  ({ format, clicksOfBob }) =>
    simulated({}, async (s) => {
      const stored: StoredTopics = JSON.parse(readFileSync(new URL(`topics/${format}.json`, import.meta.url), "utf8"));
      const admin = s.ottla.admin();
      const configs = (name: string) => (name.startsWith("p-") ? { "cleanup.policy": "compact" } : { "retention.ms": "-1" });
      const created = await admin.createTopics(stored.topics.map(({ name }) => ({ name, partitions: 1, configs: configs(name) })));
      // The application compares the ids of its topics with those that it has recorded.
      const newIds = new Map(stored.topics.map(({ id }, at) => [JSON.stringify(id), JSON.stringify(created[at]!.id)]));
      await using producer = s.ottla.producer();
      for (const { name, records } of stored.topics)
        for (const { key, value } of records)
          await producer.send(name, { key: bytesOf(key), value: value === null ? null : bytesOf(newIds.get(value) ?? value) });
      await admin.commitGroupOffsets("p", stored.offsets);

      await producer.sendAll("clicks", clicksAt(["ann", 3], ["bob", 186], ["cid", 201], ["dan", 1_000]));
      await using _ = await s.start(timedProgram({ string }, { stream, tumbling, sessions }));
      await s.wait(10_000);
      const resultsIn = (topic: string) =>
        Array.fromAsync(s.ottla.consumer({ assign: [topic], offsetReset: "earliest", until: "end" }), ({ key, value }) =>
          [/ann|bob|cid|dan/.exec(String(key)), value].join(" "),
        );
      const counts = ["ann 2", `bob ${clicksOfBob}`, "cid 2"];
      expect([await resultsIn("windows"), await resultsIn("sessions")]).toEqual([counts, counts]);
      const unmatched = ["ann", "ann", ...Array<string>(clicksOfBob).fill("bob"), "cid", "cid"];
      expect(await resultsIn("unmatched")).toEqual(unmatched.map((key) => `${key} 1`));
    }),
);
