import { test } from "vitest";
import { bootstrap, createTopic, isLong } from "./rig/cluster.ts";
import { expectEachTickOnceDespiteKills } from "./rig/schedule-kills.ts";

test("three processes with one schedule, killed at random, send each tick once", async () => {
  await expectEachTickOnceDespiteKills(bootstrap, await createTopic("ticks", 3), isLong ? 10 : 3);
});
