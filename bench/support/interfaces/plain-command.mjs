// What a user would write in place of the command: plain-command.mjs BOOTSTRAP produce|consume TOPIC FORMAT [FILE]
import { readFile } from "node:fs/promises";
import { Ottla } from "@ottla/client";
import { exportRecords, importRecords } from "./plain-formats.mjs";

const [bootstrap, action, topic, format, file] = process.argv.slice(2);
const ottla = new Ottla({ bootstrap });
if (action === "produce") await ottla.producer().sendAll(topic, importRecords(format, await readFile(file, "utf8")));
else await exportRecords(ottla, topic, format, process.stdout);
await ottla.close();
