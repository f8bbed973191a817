import { bytes, string } from "@ottla/client";
import { linkProfiles } from "@ottla/host";
import { run, stream } from "@ottla/streams";
import { afterEach, beforeEach, expect, test } from "vitest";
import { nodeBehindLink, recordsOf } from "../cluster/client-link.test.kit.ts";

let rig: Awaited<ReturnType<typeof nodeBehindLink>>;

beforeEach(async () => {
  rig = await nodeBehindLink();
});

afterEach(() => rig[Symbol.asyncDispose]());

async function fillInput(partitions: number, totalBytes: number): Promise<void> {
  await rig.run(rig.near.admin().createTopics(["in", "out"].map((name) => ({ name, partitions }))));
  await rig.run(rig.near.producer().sendAll("in", recordsOf(totalBytes)));
}

function waitForOutput(count: number): Promise<void> {
  return rig.run(rig.near.consumer({ assign: ["out"], offsetReset: "earliest", count }).run({ eachBatch: () => {} }));
}

test.each([1, 12])(
  "a program on the edge link copies a backlog in %i partitions, and no transaction times out",
  { tags: ["slow"] },
  async (partitions) => {
    await fillInput(partitions, 10e6);
    rig.setLink(linkProfiles.edge);
    const app = await rig.run(run(stream("in", bytes()).to("out"), { ...rig.options, id: "copy", stateDirectory: "/state" }));
    try {
      await waitForOutput(5_000);
      expect(rig.warnings).toEqual([]);
    } finally {
      await rig.run(app.close());
    }
  },
);

test("a program on the edge link commits a record that takes the link 10 s", { tags: ["slow"] }, async () => {
  await fillInput(1, 0);
  await rig.run(rig.near.producer().send("in", { value: new Uint8Array(990_000) }));
  rig.setLink(linkProfiles.edge);
  const app = await rig.run(run(stream("in", bytes()).to("out"), { ...rig.options, id: "copy", stateDirectory: "/state" }));
  try {
    await Promise.race([waitForOutput(1), app.finished]);
    expect(rig.warnings).toEqual([]);
  } finally {
    await rig.run(app.close());
  }
});

test("a program with small values in its state does not overestimate the edge link", { tags: ["slow"] }, async () => {
  await fillInput(12, 16e6);
  rig.setLink(linkProfiles.edge);
  const input = stream("in", bytes());
  const program = [input.group().count().to("counts"), input.to("out")];
  await rig.run(rig.near.admin().createTopic({ name: "counts", partitions: 1 }));
  const app = await rig.run(run(program, { ...rig.options, id: "count", stateDirectory: "/state" }));
  try {
    await Promise.race([waitForOutput(8_000), app.finished]);
    expect(rig.warnings).toEqual([]);
  } finally {
    await rig.run(app.close());
  }
});

test("a program restores its state over the edge link without reporting a stall", { tags: ["slow"] }, async () => {
  await fillInput(4, 12e6);
  const program = stream("in", string())
    .group()
    .reduce((_, latest) => latest)
    .to("out");
  const options = { ...rig.options, id: "latest" };
  const first = await rig.run(run(program, { ...options, stateDirectory: "/first" }));
  await waitForOutput(6_000);
  await rig.run(first.close());
  await rig.run(rig.near.producer().send("in", { key: "new", value: "1" }));
  rig.setLink(linkProfiles.edge);
  const beforeBytes = rig.carriedBytes();
  const second = await rig.run(run(program, { ...options, stateDirectory: "/second" }));
  try {
    await waitForOutput(6_001);
    expect(rig.warnings).toEqual([]);
    expect(rig.carriedBytes() - beforeBytes).toBeLessThan(1.1 * 12e6);
  } finally {
    await rig.run(second.close());
  }
});
