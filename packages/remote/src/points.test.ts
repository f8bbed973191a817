import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { ModelBackup, signal } from "./backup.test.kit.ts";
import { readPoint } from "./points.ts";

test(
  "a point can be read although it has more list items than a request may: 300 groups with 1,000 offsets each",
  { tags: "slow" },
  async () => {
    const model = new ModelBackup();
    const numbers = Array.from({ length: 1000 }, (_, at) => at);
    const lists = { partitions: numbers, offsets: numbers, leaderEpochs: numbers, commitTimesMs: numbers };
    const facts = Array.from({ length: 300 }, (_, at): pb.MetadataRecord => {
      return { record: { case: "groupOffsets", value: pb.GroupOffsetsRecord.create({ group: `group-${at}`, ...lists }) } };
    });
    const name = await model.point({ edit: (point) => ({ ...point, facts }) });
    const read = await readPoint(model.store, model.source.codecs, name, signal);
    expect([read.facts.length, read.facts.at(-1)]).toEqual([300, facts.at(-1)]);
  },
);
