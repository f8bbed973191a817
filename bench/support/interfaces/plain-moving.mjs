// What a user would write in place of the commands that work on two clusters: plain-moving.mjs ACTION FROM TO ARGUMENT…
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";

const [action, from, to, topic, quietMs] = process.argv.slice(2);
const [source, target] = [from, to].map((bootstrap) => new Ottla({ bootstrap }));

async function total(ottla) {
  const [{ partitions }] = await ottla.admin().describeTopics([topic]);
  const ends = await ottla.admin().listOffsets(partitions.map(({ partition }) => ({ topic, partition, at: "latest" })));
  return ends.reduce((sum, { offset }) => sum + offset, 0);
}

const read = (ottla) => Array.fromAsync(ottla.consumer({ assign: [topic], until: "end" }));
const lag = async () => (await total(source)) - (await total(target));
const asText = ({ partition, offset, timestamp, key, value }) => `${partition} ${offset} ${timestamp} ${key} ${value}`;

const ACTIONS = {
  status: async () => ({ lag: await lag() }),
  async verify() {
    const [originals, copies] = await Promise.all([read(source), read(target)]);
    const copied = new Set(copies.map(asText));
    return { equalRecords: originals.filter((record) => copied.has(asText(record))).length };
  },
  async finish() {
    for (;;) {
      const before = await total(source);
      await delay(Number(quietMs));
      if ((await total(source)) === before && (await total(target)) === before) return {};
    }
  },
  async back() {
    const [{ partitions }] = await source.admin().describeTopics([topic]);
    await target.admin().createTopic({ name: topic, partitions: partitions.length });
    const records = (await read(source)).map(({ partition, timestamp, key, value }) => ({ partition, timestamp, key, value }));
    return { copiedRecords: (await target.producer().sendAll(topic, records)).length };
  },
};
console.log(JSON.stringify(await ACTIONS[action]()));
await Promise.all([source.close(), target.close()]);
