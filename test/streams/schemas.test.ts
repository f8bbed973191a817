import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json, Ottla, string, topic, type Topic } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { avro, protobuf, SchemaRegistry } from "@ottla/schemas";
import { globalTable, type Program, run, type RunOptions, stream, table } from "@ottla/streams";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";

let node: TestNode;
let ottla: Ottla;

beforeAll(async () => {
  node = await TestNode.start();
  ottla = new Ottla({ bootstrap: node.bootstrap, schemaRegistry: node.schemaRegistry });
});

afterAll(async () => {
  await ottla.close();
  await node[Symbol.asyncDispose]();
});

const record = (name: string, ...fields: object[]): object => ({ type: "record", name, fields });
const field = (name: string, type: unknown, more: object = {}): object => ({ name, type, ...more });

function start(program: Program, id: string, options: Partial<RunOptions> = {}): ReturnType<typeof run> {
  const stateDirectory = join(node.directory, "state");
  return run(program, {
    bootstrap: node.bootstrap,
    schemaRegistry: node.schemaRegistry,
    id,
    stateDirectory,
    logger: silentLogger,
    ...options,
  });
}

async function create(partitions: number, ...names: string[]): Promise<void> {
  await ottla.admin().createTopics(names.map((name) => ({ name, partitions })));
}

async function valuesOf<V, K>(from: Topic<V, K>): Promise<(V | null)[]> {
  await using consumer = ottla.consumer({ assign: [from], offsetReset: "earliest", until: "end" });
  const values: (V | null)[] = [];
  for await (const { value } of consumer) values.push(value);
  return values;
}

/** The node's registry, behind a proxy that answers 503 to the requests that match `down`. */
async function unreliableRegistry() {
  const registry = new URL(node.schemaRegistry);
  const state = { down: /./ as RegExp | null, rejected: 0 };
  const server = createServer((incoming, response) => {
    if (state.down?.test(incoming.url ?? "") === true) {
      state.rejected++;
      return void response.writeHead(503).end();
    }
    const { method, headers, url } = incoming;
    incoming.pipe(
      request(new URL(url ?? "", registry), { method, headers: { ...headers, host: registry.host } }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
      ),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return Object.assign(state, {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${registry.pathname}`,
    [Symbol.dispose]() {
      server.close().closeAllConnections();
    },
  });
}

test("local state gets the new and renamed fields of a changed schema, and is read without a registry", async () => {
  const since = field("since", { type: "long", logicalType: "timestamp-millis" });
  const kept = [field("id", "long"), since, field("photo", "bytes")];
  const ann = { id: 2n ** 60n, since: new Date(1_000), photo: Buffer.from([0, 255]) };
  const before = topic("members", avro<object>(record("Member", ...kept, field("name", "string"))));
  const renamed = field("nick", "string", { aliases: ["name"] });
  const after = topic("members", avro<object>(record("Member", ...kept, renamed, field("level", "int", { default: 1 }))));
  await create(1, "members");
  await ottla.producer().send(before, { key: "ann", value: { ...ann, name: "Ann" } });
  {
    const members = table(before);
    await using app = await start(members, "evolving");
    await expect.poll(() => app.store(members).get("ann")).toEqual({ ...ann, name: "Ann" });
  }
  using registry = await unreliableRegistry();
  const members = table(after);
  await using app = await start(members, "evolving", { schemaRegistry: registry.url });
  await expect.poll(() => app.store(members).get("ann")).toEqual({ ...ann, nick: "Ann", level: 1 });
  expect(registry.rejected).toBe(0);
});

test("a key is the same under two schema ids, in counts, joins and global tables", async () => {
  interface Key {
    readonly id: number;
    readonly region?: string;
  }
  const older = avro<Key>(record("Key", field("id", "int")));
  const newerSchema = record("Key", field("region", "string", { default: "eu" }), field("id", "int"));
  const newer = avro<Key>(newerSchema);
  const ids = Array.from({ length: 20 }, (_, id) => id);
  const [clicks, names, joined] = [
    (key = newer) => topic("clicks", json<number>(), { key }),
    (key = newer) => topic("names", string(), { key }),
    topic("joined", string(), { key: newer }),
  ];
  await create(4, "clicks", "names", "joined");
  const producer = ottla.producer();
  await producer.sendAll(
    names(older),
    ids.map((id) => ({ key: { id }, value: `name ${id}` })),
  );
  const click = (key: typeof older) =>
    producer.sendAll(
      clicks(key),
      ids.map((id) => ({ key: { id }, value: id, timestamp: 1 })),
    );
  const programOf = (key: typeof older) => {
    const source = stream(clicks(key));
    const named = source
      .join(table(names(key)), (id, name) => ({ id, name }))
      .join(
        globalTable(names(key)),
        ({ id }) => ({ id }),
        ({ name }, same) => (name === same ? name : "differs"),
      )
      .to(joined);
    return [source.group().count(), named] as const;
  };
  await click(older);
  {
    await using _ = await start(programOf(older), "keyed");
    await expect.poll(() => valuesOf(joined)).toHaveLength(20);
  }
  // A send does not register a second version for keys.
  const registry = new SchemaRegistry({ url: node.schemaRegistry });
  await registry.register("clicks-key", { type: "AVRO", text: JSON.stringify(newerSchema), references: [] });
  await click(newer);
  const [counts, named] = programOf(newer);
  await using app = await start([counts, named], "keyed");
  await expect.poll(async () => (await valuesOf(joined)).toSorted()).toEqual([...ids, ...ids].map((id) => `name ${id}`).toSorted());
  await expect.poll(() => Promise.all(ids.map((id) => app.store(counts).get({ id, region: "eu" })))).toEqual(ids.map(() => 2));
});

test("a registry that is down delays records, and only a bad record goes to the dead letters", async () => {
  const input = topic("readings", avro<{ n: number }>(record("Reading", field("n", "int")), { idLocation: "header" }));
  const output = topic("doubled", avro<{ twice: number }>(record("Doubled", field("twice", "int"))));
  await create(1, "readings", "doubled", "failed");
  await ottla.producer().send(input, { value: { n: 1 } });
  await ottla.producer().send("readings", { value: "no Avro" });
  await ottla.producer().send(input, { value: { n: 2 } });
  using registry = await unreliableRegistry();
  const program = stream(input)
    .map(({ n }) => ({ twice: 2 * n }))
    .to(output);
  const options = { schemaRegistry: registry.url, onError: { deadLetterTopic: "failed" } };
  const askedAgain = async (): Promise<void> => {
    registry.rejected = 0;
    await expect.poll(() => registry.rejected).toBeGreaterThan(1);
  };
  for (const down of [/./, /subjects/]) {
    registry.down = down;
    await using closedMeanwhile = await start(program, "waiting", options);
    await askedAgain();
    await closedMeanwhile.close();
    await closedMeanwhile.finished;
  }
  registry.down = /./;
  await using app = await start(program, "waiting", options);
  await askedAgain();
  registry.down = /subjects/;
  await expect.poll(() => app.status.state).toBe("recovering");
  registry.down = null;
  await expect.poll(() => valuesOf(output)).toEqual([{ twice: 2 }, { twice: 4 }]);
  expect(await valuesOf(topic("failed", string()))).toEqual(["no Avro"]);
});

test("a schema that the registry rejects ends the program, whatever onError says", async () => {
  await create(1, "words", "strict");
  await new SchemaRegistry(node.schemaRegistry).register("strict-value", { type: "AVRO", text: '"int"', references: [] });
  await ottla.producer().send("words", { value: "a" });
  await using app = await start(stream("words", string()).to(topic("strict", avro<string>("string"))), "rejected", { onError: "skip" });
  await expect(app.finished).rejects.toThrow(/incompatible/i);
});

test("local state follows a renamed Protobuf field", async () => {
  const messageOf = (fields: string) => protobuf<object>(`syntax = "proto3"; message Car { ${fields} }`);
  const [before, after] = [topic("cars", messageOf("string make = 1;")), topic("cars", messageOf("string brand = 1; int32 doors = 2;"))];
  await create(1, "cars");
  await ottla.producer().send(before, { key: "a", value: { make: "Fiat" } });
  for (const [cars, expected] of [
    [table(before), { make: "Fiat" }],
    [table(after), { brand: "Fiat", doors: 0 }],
  ] as const) {
    await using app = await start(cars, "renaming");
    await expect.poll(() => app.store(cars).get("a")).toEqual(expected);
  }
});

test("a stream waits for a table whose keys wait for the registry", async () => {
  const prices = topic("prices", json<number>(), { key: avro<string>("string") });
  await create(1, "prices", "sold", "priced");
  await ottla.producer().send(prices, { key: "tea", value: 3 });
  await ottla.producer().send("sold", { value: "tea" });
  using registry = await unreliableRegistry();
  const program = stream("sold", string())
    .leftJoin(
      table(prices),
      (item) => item,
      (item, price) => `${item}: ${price}`,
    )
    .keyBy(() => null)
    .to(topic("priced", string()));
  await using app = await start(program, "loading", { schemaRegistry: registry.url });
  // The sale has reached the join, which does not take it.
  await expect.poll(() => app.status.partitions.find(({ topic }) => topic === "loading-sold-by-prices")?.lag).toBeGreaterThan(0);
  registry.down = null;
  await expect.poll(() => valuesOf(topic("priced", string()))).toEqual(["tea: 3"]);
});
