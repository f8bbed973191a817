// The entry point of the worker thread that SchemaThread starts. It reports that it is ready, and then answers one job per message.
import { parentPort } from "node:worker_threads";
import { outcomeOf } from "./run-job.ts";
import type { Job } from "./schema-jobs.ts";

parentPort?.on("message", (job: Job) => parentPort?.postMessage(outcomeOf(job)));
parentPort?.postMessage("ready");
