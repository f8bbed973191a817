// A program that sends some jobs, and then works until it has finished a number of jobs. Arguments: bootstrap, that number, the jobs to
// send. The job "b@8000" is "b", delayed by 8 seconds.
import { Ottla } from "@ottla/client";

const [bootstrap = "", count, ...toSend] = process.argv.slice(2);
await using ottla = new Ottla({ bootstrap: bootstrap.split(",") });
await ottla.producer().sendAll(
  "pictures",
  toSend.map((job) => {
    const [value = "", delayMs] = job.split("@");
    return delayMs === undefined ? { value } : { value, deliverAt: Date.now() + Number(delayMs) };
  }),
);
let left = Number(count);
const worker = ottla.consumer({ shareGroup: "painters", topics: ["pictures"] });
await worker.run({
  async eachRecord({ value }, { attempt }) {
    process.stdout.write(`${String(value)} ${attempt}\n`);
    if (--left === 0) await worker.close();
  },
});
