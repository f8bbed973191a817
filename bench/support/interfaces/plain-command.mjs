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
  async admin(...calls) {
    for (const [method, ...parameters] of calls.map((call) => JSON.parse(call)))
      console.log(JSON.stringify(await ottla.admin()[method](...parameters)));
  },
  async schemas(from, to) {
    const get = async (path) => (await fetch(`${from}/${path}`)).json();
    const write = async (method, path, body) =>
      (await fetch(`${to}/${path}`, { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) })).text();
    await write("PUT", "mode", { mode: "IMPORT" });
    for (const subject of await get("subjects"))
      for (const version of await get(`subjects/${subject}/versions`)) {
        const { id, schema } = await get(`subjects/${subject}/versions/${version}`);
        await write("POST", `subjects/${subject}/versions`, { id, version, schema });
      }
    await write("PUT", "mode", { mode: "READWRITE" });
  },
  http: async (url, body) =>
    console.log(await (await fetch(url, body && { method: "POST", headers: { "content-type": "application/json" }, body })).text()),
};
await ACTIONS[action](...args);
await ottla.close();
