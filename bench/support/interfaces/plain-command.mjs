// What a user would write in place of the command: plain-command.mjs BOOTSTRAP ACTION ARGUMENT…
import { readFile } from "node:fs/promises";
import { Ottla } from "@ottla/client";
import { exportRecords, importRecords } from "./plain-formats.mjs";

const [bootstrap, action, ...args] = process.argv.slice(2);
const ottla = new Ottla({ bootstrap });
const read = (topic) => Array.fromAsync(ottla.consumer({ assign: [topic], until: "end" }));
const ACTIONS = {
  produce: async (topic, format, file) => ottla.producer().sendAll(topic, importRecords(format, await readFile(file, "utf8"))),
  consume: (topic, format) => exportRecords(ottla, topic, format, process.stdout),
  copy: async (from, to) =>
    ottla.producer().sendAll(
      to,
      (await read(from)).map(({ key, value }) => ({ key, value })),
    ),
  fields: async (topic) =>
    console.log(JSON.stringify([...new Set((await read(topic)).flatMap(({ value }) => Object.keys(JSON.parse(value))))])),
  admin: async (method, json) => console.log(JSON.stringify(await ottla.admin()[method](...JSON.parse(json)))),
  http: async (url, body) =>
    console.log(await (await fetch(url, body && { method: "POST", headers: { "content-type": "application/json" }, body })).text()),
};
await ACTIONS[action](...args);
await ottla.close();
