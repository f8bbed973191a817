import { text } from "node:stream/consumers";
import { call, listen } from "./http.ts";
import { AVRO } from "./schemas.ts";
import type { Entry, Side, Trial } from "./trial.ts";

/** The body that registers a schema which no other name has. */
export function schemaRequest(name: string): string {
  return JSON.stringify({
    schema: JSON.stringify({ ...AVRO, fields: [...AVRO.fields, { name: name.replaceAll("-", "_"), type: "int", default: 0 }] }),
  });
}

export function register(url: string, subject: string, name: string): Promise<string> {
  return call(`${url}/subjects/${subject}/versions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: schemaRequest(name),
  });
}

/** Stores each schema in a topic before it responds, and checks none. */
async function plainRegistry(trial: Trial): Promise<string> {
  const [topic, producer] = [await trial.topic(), trial.ottla.producer()];
  const schemas: string[] = [];
  return listen(trial, async (request, response) => {
    if (request.method === "POST") {
      const value = await text(request);
      await producer.send(topic, { value });
      schemas.push(JSON.parse(value).schema);
    }
    response.end(JSON.stringify({ id: schemas.length, version: schemas.length, schema: schemas.at(-1) }));
  });
}

/** The input is a number of requests. */
function requests(name: string, counts: Entry["counts"], request: (url: string, subject: string, at: number) => Promise<string>): Entry {
  const side =
    (start: (trial: Trial) => Promise<string>): Side =>
    async (trial) => {
      const url = await start(trial);
      await register(url, trial.id, trial.id);
      await trial.time(async () => {
        for (let at = 0; at < trial.count; at++) await request(url, trial.id, at);
      });
      return [String(JSON.parse(await latest(url, trial.id)).version)];
    };
  return {
    name: `registry: ${name}`,
    beside: "a Node.js server that stores schemas in a topic",
    counts,
    ignoresPartitions: true,
    ours: side(async ({ url }) => `${url}/registry`),
    plain: side(plainRegistry),
  };
}

function latest(url: string, subject: string): Promise<string> {
  return call(`${url}/subjects/${subject}/versions/latest`);
}

export const registry: Entry[] = [
  requests("POST of new versions", [10, 100], (url, subject, at) => register(url, subject, `${subject}-${at}`)),
  requests("GET of the latest version", [10, 300], latest),
];
