import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import type { ConsumerRecord } from "@ottla/client";
import { asks, totalLag } from "./admin.ts";
import { asCsv, type Order, orders } from "./orders.ts";
import { exportRecords, importRecords } from "./plain-formats.mjs";
import { avroInput, avroTopic, storedAvro } from "./schemas.ts";
import type { Entry, Side, Trial } from "./trial.ts";

const SERVER = "a Node.js server on our client";
const EVENTS = { accept: "text/event-stream" };

/** Serves until the trial ends. Returns the server's URL. */
export async function listen(
  trial: Trial,
  respond: (request: IncomingMessage, response: ServerResponse) => Promise<void>,
): Promise<string> {
  const server = createServer((request, response) => void respond(request, response).catch((error: Error) => response.destroy(error)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  trial.defer(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export async function call(url: string, request?: RequestInit): Promise<string> {
  const response = await fetch(url, request);
  const body = await response.text();
  if (!response.ok) throw new Error(`${url} responded with ${response.status}: ${body}`);
  return body;
}

/** @param format `avro` sends JSON. The plain server stores it as it is. */
function posting(name: string, counts: Entry["counts"], format: "json" | "csv" | "avro", bodies: (all: Order[]) => string[]): Entry {
  const headers = { "content-type": format === "csv" ? "text/csv" : "application/json" };
  const post = (trial: Trial, url: string): Promise<void> => {
    const all = bodies(orders(trial.count));
    return trial.time(async () => {
      for (const body of all) await call(url, { method: "POST", headers, body });
    });
  };
  const values = async (trial: Trial, topic: string): Promise<string[]> =>
    (await trial.stored(topic)).map((each) => each.slice("null ".length));
  return {
    name: `http: ${name}`,
    beside: SERVER,
    counts,
    async ours(trial) {
      const topic = await (format === "avro" ? avroTopic(trial) : trial.topic());
      await post(trial, `${trial.url}/api/topics/${topic}/records${format === "avro" ? "?encode" : ""}`);
      return format === "avro" ? storedAvro(trial, topic) : values(trial, topic);
    },
    async plain(trial) {
      const [topic, producer] = [await trial.topic(), trial.ottla.producer()];
      const url = await listen(trial, async (request, response) => {
        const written = await producer.sendAll(topic, importRecords(format === "csv" ? "csv" : "json", await text(request)));
        response.end(JSON.stringify({ written: written.length }));
      });
      await post(trial, url);
      return values(trial, topic);
    },
  };
}

/** Reduces exported lines of JSON to what every format has. `ottla consume --json` prints a value as a string, and the others embed it. */
export function keysAndValues(lines: string): string[] {
  return (lines.match(/\{"topic".*/g) ?? []).map((line) => {
    const { key, value } = JSON.parse(line);
    return `${key} ${typeof value === "string" ? value : JSON.stringify(value)}`;
  });
}

function getting(
  name: string,
  query: string,
  format: "json" | "where" | "contains" | "events",
  input = (trial: Trial): Promise<string> => trial.input(),
): Entry {
  const headers = format === "events" ? EVENTS : {};
  const get = async (trial: Trial, url: string): ReturnType<Side> => keysAndValues(await trial.time(() => call(url, { headers })));
  return {
    name: `http: ${name}`,
    beside: SERVER,
    counts: [100, 20_000],
    ours: async (trial) => get(trial, `${trial.url}/api/topics/${await input(trial)}/records${query}`),
    async plain(trial) {
      const topic = await trial.input();
      return get(
        trial,
        await listen(trial, (_, response) => exportRecords(trial.ottla, topic, format, response).then(() => void response.end())),
      );
    },
  };
}

/** Sends one record at a time, and waits until it arrives in an open response. */
function following(name: string, query: string, headers: Record<string, string>): Entry {
  const follow = async (trial: Trial, topic: string, url: string): ReturnType<Side> => {
    const [producer, records] = [trial.ottla.producer(), trial.records()];
    await producer.send(topic, { value: "0" });
    const reader = (await fetch(url, { headers })).body?.pipeThrough(new TextDecoderStream()).getReader();
    trial.defer(() => reader?.cancel());
    const arrived = async (): Promise<string[]> => {
      let received = "";
      while (!/\{"topic".*\n/.test(received)) {
        const chunk = await reader?.read();
        if (chunk?.value === undefined) throw new Error(`The response of ${url} has ended`);
        received += chunk.value;
      }
      return keysAndValues(received);
    };
    await arrived();
    return trial.time(async () => {
      const seen: string[] = [];
      for (const record of records) seen.push(...(await producer.send(topic, record).then(arrived)));
      return seen;
    });
  };
  return {
    name: `http: ${name}`,
    beside: SERVER,
    counts: [10, 100],
    async ours(trial) {
      const topic = await trial.topic();
      return follow(trial, topic, `${trial.url}/api/topics/${topic}/records?from=beginning${query}`);
    },
    async plain(trial) {
      const topic = await trial.topic();
      const url = await listen(trial, async (_, response) => {
        for await (const record of trial.ottla.consumer({ assign: [topic], offsetReset: "earliest" }))
          response.write(`data: ${asLine(record)}\n`);
      });
      return follow(trial, topic, url);
    },
  };
}

function asLine({ topic, partition, offset, key, value }: ConsumerRecord): string {
  return `${JSON.stringify({ topic, partition, offset, key: String(key), value: JSON.parse(String(value)) })}\n`;
}

export async function lastOfEachPartition(trial: Trial, topic: string, count: number): Promise<ConsumerRecord[]> {
  const ends = await trial.ottla.admin().listOffsets(trial.partitionsOf(topic).map((each) => ({ ...each, at: "latest" })));
  const assign = ends.map(({ partition, offset }) => ({ topic, partition, offset: Math.max(0, offset - count) }));
  return Array.fromAsync(trial.ottla.consumer({ assign, until: "end" }));
}

function asksForLag(serve: (trial: Trial) => Promise<string>): Side {
  return asks(async (trial, topic) => {
    const [url, body] = [await serve(trial), JSON.stringify([await trial.groupBehind(topic)])];
    return async () => totalLag(JSON.parse(await call(url, { method: "POST", body })).result);
  });
}

const oneEach = (all: Order[]): string[] => all.map((order) => JSON.stringify(order));
const allInOne = (all: Order[]): string[] => [oneEach(all).join("\n")];

export const http: Entry[] = [
  posting("POST, a record a request", [10, 200], "json", oneEach),
  posting("POST ?encode, a record a request", [10, 100], "avro", oneEach),
  posting("POST of JSON", [100, 20_000], "json", allInOne),
  posting("POST ?encode of JSON", [100, 20_000], "avro", allInOne),
  posting("POST of CSV", [100, 20_000], "csv", (all) => [asCsv(all)]),
  getting("GET", "", "json"),
  getting("GET ?where", "?where=value.total>100", "where"),
  getting("GET ?decode", "?decode", "json", avroInput),
  getting("GET ?contains", "?contains=customer-7", "contains"),
  getting("GET of server-sent events", "?from=beginning&follow=false", "events"),
  following("GET ?follow, a record at a time", "&follow", {}),
  following("server-sent events, a record at a time", "", EVENTS),
  {
    name: "http: GET ?from=-10",
    beside: SERVER,
    counts: [100, 20_000],
    async ours(trial) {
      const url = `${trial.url}/api/topics/${await trial.input()}/records?from=-10`;
      return keysAndValues(await trial.time(() => call(url)));
    },
    async plain(trial) {
      const topic = await trial.input();
      const url = await listen(
        trial,
        async (_, response) => void response.end((await lastOfEachPartition(trial, topic, 10)).map(asLine).join("")),
      );
      return keysAndValues(await trial.time(() => call(url)));
    },
  },
  {
    name: "http: POST /api/admin/groupLag",
    beside: SERVER,
    counts: [5, 50],
    ours: asksForLag(async ({ url }) => `${url}/api/admin/groupLag`),
    plain: asksForLag((trial) =>
      listen(
        trial,
        async (request, response) =>
          void response.end(JSON.stringify({ result: await trial.ottla.admin().groupLag(JSON.parse(await text(request))[0]) })),
      ),
    ),
  },
];
