import { json } from "@ottla/client";
import { type Program, stream, tumbling } from "@ottla/streams";
import { expect, test } from "vitest";
import { simulated } from "./simulated.test.kit.ts";

type Scene = Parameters<Parameters<typeof simulated>[1]>[0];

const orders = () => stream("in", json<number>()).group();
const add = (sum: number, amount: number): number => sum + amount;
const reduced = (options = {}) => orders().reduce(add, options);
const aggregated = (options = {}) => orders().aggregate(() => 0, add, options);

/** Runs a version until it has processed one more order. */
async function deploy(scene: Scene, version: Program): Promise<void> {
  await using _app = await scene.start(version);
  await scene.send({ key: "ann", value: "10" });
  await scene.wait(2_000);
}

const replacements: Record<string, () => Program> = {
  "another method": () => aggregated().to("out"),
  "a name": () => reduced({ name: "totals" }).to("out"),
  "another method behind groupBy": () =>
    stream("in", json<number>())
      .groupBy((_, { key }) => key)
      .count()
      .to("out"),
  "a custom step": () =>
    stream("in", json<number>())
      .process<number>({ name: "sums", each: (amount, moment) => moment.emit((moment.state = add(moment.state ?? 0, amount))) })
      .to("out"),
};

test.each(Object.entries(replacements))("a version whose totals would start from zero because of %s is rejected", (_, version) =>
  simulated({}, async (scene) => {
    await deploy(scene, reduced().to("out"));
    for (let start = 0; start < 2; start++)
      await expect(scene.start(version())).rejects.toThrow(/takes the place of "reduce-in", so its results in "out" would start again/);
    await deploy(scene, reduced().to("out"));
    expect(await scene.values()).toEqual(["10", "20"]);
  }),
);

test("a table that is only queried does not start from zero either", () =>
  simulated({}, async (scene) => {
    await deploy(scene, reduced());
    await expect(scene.start(aggregated())).rejects.toThrow(/takes the place of "reduce-in"/);
  }));

/** Leaves the program's topic as release 0.2.0 would have written it. */
async function forgetTopicsOf(scene: Scene, store: string): Promise<void> {
  await using producer = scene.ottla.producer();
  await producer.send("p-program", { key: `@topics-of/${store}`, value: null });
}

test("the step of a release that recorded no topics for it is protected too, at each attempt", () =>
  simulated({}, async (scene) => {
    const grouped = () => stream("in", json<number>()).groupBy(String);
    await deploy(scene, grouped().reduce(add).to("out"));
    await forgetTopicsOf(scene, "reduce-in");
    for (let start = 0; start < 2; start++)
      await expect(scene.start(grouped().count().to("out"))).rejects.toThrow(/takes the place of "reduce-in"/);
  }));

test("the removed step of such a release does not keep an unrelated step from starting", () =>
  simulated({}, async (scene) => {
    const counts = () => orders().count();
    await deploy(scene, [reduced().to("out"), counts()]);
    await deploy(scene, counts());
    expect(await scene.values()).toEqual(["10"]);
    await forgetTopicsOf(scene, "reduce-in");
    await expect(deploy(scene, [counts(), aggregated().to("other")])).resolves.toBeUndefined();
  }));

test("the former name is suggested only if it would be accepted", () =>
  simulated({}, async (scene) => {
    await deploy(scene, reduced({ name: "totals" }).to("out"));
    await expect(scene.start(reduced().to("out"))).rejects.toThrow(/from zero\. If the stored values fit/);
    await expect(scene.start(aggregated().to("out"))).rejects.toThrow(/from zero\. To compute everything again/);
  }));

test("the topics that a rejected version has created are listed, so that a reset deletes them", () =>
  simulated({}, async (scene) => {
    await deploy(scene, reduced().to("out"));
    await expect(scene.start(aggregated().to("out"))).rejects.toThrow(/takes the place/);
    const entries = await Array.fromAsync(scene.ottla.consumer({ assign: ["p-program"], offsetReset: "earliest", until: "end" }));
    expect(entries.map(({ key }) => String(key))).toContain("@topic/p-aggregate-in-changelog");
  }));

test("with the former step's default name, another method continues the totals", () =>
  simulated({}, async (scene) => {
    await deploy(scene, reduced().to("out"));
    for (let start = 0; start < 2; start++) await deploy(scene, aggregated({ name: "reduce-in" }).to("out"));
    expect(await scene.values()).toEqual(["10", "20", "30"]);
  }));

test("after the former step's changelog is deleted, the new step starts empty", () =>
  simulated({}, async (scene) => {
    await deploy(scene, reduced().to("out"));
    await scene.ottla.admin().deleteTopics(["p-reduce-in-changelog"]);
    await deploy(scene, aggregated().to("out"));
    expect(await scene.values()).toEqual(["10", "10"]);
  }));

const additions: Record<string, () => Program> = {
  "writes to another topic": () => aggregated().to("other"),
  "runs beside the former one": () => [reduced().to("out"), aggregated().to("out")],
  "has other windows": () => orders().window(tumbling("1m")).reduce(add, { name: "per-minute" }).to("out"),
};

test.each(Object.entries(additions))("a new step that %s starts", (_, version) =>
  simulated({}, async (scene) => {
    await deploy(scene, reduced().to("out"));
    await expect(deploy(scene, version())).resolves.toBeUndefined();
  }),
);
