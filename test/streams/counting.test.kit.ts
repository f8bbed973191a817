import { join } from "node:path";
import { json, Ottla, string, topic } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import { run, stream } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { expect } from "vitest";

export const letters = topic("letters", string());
export const counted = topic("counted", json<number>());

/** A program that has counted one letter, on a node that makes no topics by itself. */
export async function counting(partitions = 1) {
  const node = await TestNode.start({ "auto.create.topics.enable": "false" });
  const ottla = new Ottla({ bootstrap: node.bootstrap, logger: silentLogger });
  const admin = ottla.admin();
  const create = ({ name }: { readonly name: string }, count = 1) => admin.createTopic({ name, partitions: count });
  await create(letters, partitions);
  await create(counted);
  const counts = stream(letters)
    .groupBy((letter) => letter)
    .count({ name: "counts" })
    .to(counted);
  const told: string[] = [];
  const tell = (_: object, text: string): void => void told.push(text);
  const logger: Logger = { ...silentLogger, warn: tell, error: tell };
  const stateDirectory = join(node.directory, "state");
  const start = () => run(counts, { bootstrap: node.bootstrap, id: "program", stateDirectory, logger });
  const app = await start();
  const send = (value = "a") => ottla.producer().send(letters, { value, partition: 0 });
  await send();
  await expect.poll(() => app.store(counts).get("a")).toBe(1);
  return {
    admin,
    app,
    counts,
    create,
    send,
    start,
    stateDirectory,
    told,
    async [Symbol.asyncDispose]() {
      await app.close();
      await ottla.close();
      await node[Symbol.asyncDispose]();
    },
  };
}
