import { createOutbox } from "@ottla/sql";
import { expect, test } from "vitest";
import { usePGlite, world } from "./sql.test.kit.ts";

usePGlite();

type World = Awaited<ReturnType<typeof world>>;

async function failAt(w: World, value: string): Promise<void> {
  await w.produce(value);
  const options = { database: w.database, deadLetterTopic: "letters", eachRecord: () => Promise.reject(new Error("on purpose")) };
  await w.fresh((ottla) => ottla.consumer({ group: "g", topics: ["orders"], until: "end" }).runExactlyOnce(options));
}

async function retention(w: World): Promise<unknown> {
  const [described] = await w.run(w.ottla.admin().describeConfigs([{ topic: "letters" }], { names: ["retention.ms"] }));
  return described?.configs[0]?.value;
}

test("a dead letter whose topic is deleted while it waits in the outbox does not expire", { tags: "slow" }, async () => {
  await using w = await world(1, { "auto.create.topics.enable": true });
  await w.create("letters");
  await failAt(w, "a");
  await w.run(w.ottla.admin().deleteTopics(["letters"]));
  void createOutbox(w.ottla, w.database).run();
  await w.clock.advance(5_000);
  expect([await w.values("letters"), await retention(w)]).toEqual([["a"], "-1"]);

  await w.fresh((ottla) => ottla.admin().deleteTopics(["letters"]));
  await failAt(w, "b");
  await w.clock.advance(60_000);
  expect([await w.values("letters"), await retention(w)]).toEqual([["b"], "-1"]);
});

test("a dead letter is parked while its topic may not be created, and does not expire afterwards", { tags: "slow" }, async () => {
  await using w = await world(1, { "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": true });
  const admin = w.ottla.admin();
  const onTopic = { principal: "User:*", resourceType: "topic", resource: "letters" } as const;
  const denial = { ...onTopic, operation: "create", deny: true } as const;
  const onlyAlter = { principal: "User:*", resourceType: "cluster", resource: "kafka-cluster", operation: "alter" } as const;
  await w.run(admin.createAcls([{ ...onTopic, operation: "all" }, denial, onlyAlter]));
  const outbox = createOutbox(w.ottla, w.database);
  void outbox.run();
  await failAt(w, "a");
  await w.clock.advance(60_000);
  expect(await w.column("select error from ottla_outbox where parked = 1")).toEqual([
    expect.stringMatching(/may not create topic.*retention\.ms=-1/),
  ]);

  await w.run(admin.deleteAcls([denial]));
  await w.run(outbox.retryParked());
  await w.clock.advance(10_000);
  expect([await w.values("letters"), await retention(w)]).toEqual([["a"], "-1"]);
});
