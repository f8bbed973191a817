// Backup and tiered storage: what the backup costs a producer, and how fast a consumer and a restore read from the object store.
// With `--kafka VERSION`, Kafka's tiered storage is read too, from a directory.
// Options: --parts produce,read,peer --produce-records N --read-records N
import { join } from "node:path";
import { Store } from "../test/backup/store.ts";
import { benchOptions } from "./support/options.ts";
import { measureProduce } from "./support/remote-storage/produce.ts";
import { compareReads, measureReads } from "./support/remote-storage/read.ts";
import { machine } from "./support/report.ts";

const { rounds, kafkaLibs, directory, own } = await benchOptions({
  parts: "produce,read,peer",
  "produce-records": "250000",
  "read-records": "600000",
});
const parts = own.parts.split(",");
const reading = { rounds, directory, records: Number(own["read-records"]) };
console.log(machine());
await using s3 = await Store.start("s3", join(directory, "s3"));
await using files = await Store.start("directory", join(directory, "files"));
if (parts.includes("produce")) await measureProduce([files, s3], { rounds, directory, records: Number(own["produce-records"]) });
if (parts.includes("read")) await measureReads(s3, reading);
if (parts.includes("peer")) await compareReads(files, kafkaLibs, reading);
