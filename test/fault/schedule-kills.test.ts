import { useCluster } from "@ottla/test";
import { test } from "vitest";
import { expectEachTickOnceDespiteKills } from "../any-kafka/rig/schedule-kills.ts";

const cluster = useCluster({ brokers: 3, topics: ["grpc-ticks", "kafka-ticks"] });
/** The mode "long" sets the stride to 1. */
const rounds = process.env["SWEEP_STRIDE"] === "1" ? 10 : 3;

test.concurrent.for(["grpc", "kafka"])(
  "three processes with one schedule, killed at random, send each tick once (%s)",
  { timeout: rounds * 120_000 },
  async (protocol) => {
    const bootstrap = protocol === "grpc" ? cluster.bootstrap : cluster.kafkaBootstrap;
    await expectEachTickOnceDespiteKills(bootstrap.join(), `${protocol}-ticks`, rounds);
  },
);
