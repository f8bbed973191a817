import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import kafkajs from "kafkajs";
import { expect, test } from "vitest";

test("keys go to the partitions that the default partitioner of kafkajs chooses", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopic({ name: "keys", partitions: 7 });
  const messages = Array.from({ length: 60 }, (_, length) => "key-".repeat(15).slice(0, length))
    .flatMap((text) => [text, `ü${text}`, Buffer.alloc(text.length, 0xf0)])
    .map((key) => ({ key, value: null }));
  const choose = kafkajs.Partitioners.DefaultPartitioner();
  const expected = messages.map((message) =>
    choose({
      topic: "keys",
      message,
      partitionMetadata: Array.from({ length: 7 }, () => ({ partitionErrorCode: 0, partitionId: 0, leader: 0, replicas: [], isr: [] })),
    }),
  );
  expect((await ottla.producer().sendAll("keys", messages)).map(({ partition }) => partition)).toEqual(expected);
});
