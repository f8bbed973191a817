import { clientEnums, clientFields } from "../../../packages/protocol/src/grpc/generated/client-fields.ts";
import type { Draw } from "../draw.ts";
import { type Fixture, KNOWN } from "./fixture.ts";
import { listOf } from "./pump.ts";
import type { CostTarget } from "./target.ts";

/** About the bytes of one item as JSON, so that the longest input comes close to the limit on items. */
const ITEM_BYTES = 42;

/** The methods of `Admin` that take a list, with their arguments around that list, and an item of it. */
const methods: readonly (readonly [method: string, before: string, item: (name: string, at: number) => unknown, after: string])[] = [
  ["describeTopics", "", (name) => name, ""],
  ["describeConfigs", "", (topic) => ({ topic }), ""],
  ["describeGroups", "", (name) => name, ""],
  ["describeTransactions", "", (name) => name, ""],
  ["groupLag", "", (name) => name, ""],
  ["shareProgress", "", (name) => name, ""],
  ["listOffsets", "", (topic) => ({ topic, partition: 0, at: "latest" }), ""],
  ["fetchGroupOffsets", `"${KNOWN}",`, (topic) => ({ topic, partition: 0 }), ""],
  ["planGroupReset", `"${KNOWN}",`, (topic) => topic, ',"beginning"'],
  ["groupLagHistory", "", (name) => name, ""],
  ["alterConfigs", "", (topic) => ({ resource: { topic }, set: { "retention.ms": "1" } }), ',{"validateOnly":true}'],
  ["alterConfigs", "", (_, broker) => ({ resource: { broker }, set: { "log.retention.ms": "1" } }), ',{"validateOnly":true}'],
  ["commitGroupOffsets", '"other",', (_, partition) => ({ topic: KNOWN, partition, offset: 0 }), ""],
  ["electLeaders", "", (topic) => ({ topic, partition: 0 }), ""],
  ["deleteGroups", "", (name) => `no-${name}`, ""],
  ["deleteTopics", "", (name) => `no-${name}`, ""],
  ["deleteUsers", "", (name) => `no-${name}`, ""],
];

/** Calls that name one thing many times, or many things that do not exist. An input is the path, a space and the body. The gateway passes
 * each call on to the code that serves gRPC. */
export function callTargets({ send, topicId }: Fixture): CostTarget[] {
  const run = async (input: Uint8Array): Promise<void> => {
    const space = input.indexOf(0x20);
    await send(Buffer.from(input.subarray(0, space)).toString(), input.subarray(space + 1));
  };
  const repeat = (item: unknown): string => listOf(90_000, () => JSON.stringify(item));
  return [
    {
      name: "calls",
      kept: [
        () => `describeConfigs {"resources":[${repeat({ type: 2, name: KNOWN })}]}`,
        () => `describeConfigs {"resources":[${listOf(90_000, (at) => `{"type":32,"name":"g${at}"}`)}]}`,
        () => `alterConfigs {"resources":[${listOf(100_000, (at) => `{"type":2,"name":"t${at}"}`)}]}`,
        () => `fetchOffsets {"group":"${KNOWN}","partitions":[${repeat({ topicId })}]}`,
      ],
      input: (draw, size) => Buffer.from(drawCall(draw, Math.ceil(size / ITEM_BYTES), topicId)),
      run,
    },
    {
      name: "admin-methods",
      kept: [
        () => `admin/describeTopics [[${repeat(KNOWN)}]]`,
        () => `admin/describeConfigs [[${listOf(90_000, (at) => `{"topic":"t${at}"}`)}]]`,
        () => `admin/planGroupReset ["${KNOWN}",[${listOf(100_000, (at) => `"t${at}"`)}],"beginning"]`,
        () => `admin/describeConfigs [[${listOf(90_000, (at) => `{"broker":${at}}`)}]]`,
        () => `admin/describeLogDirs {"nodes":[${listOf(90_000, String)}]}`,
        () => `admin/setPasswords [[${listOf(90_000, (at) => `{"name":"u${at}","password":"p"}`)}]]`,
      ],
      input: ({ below }, size) => {
        const [method, before, item, after] = methods[below(methods.length)] as (typeof methods)[number];
        const isDistinct = below(2) === 0;
        const list = listOf(Math.ceil(size / ITEM_BYTES), (at) => JSON.stringify(isDistinct ? item(`${KNOWN}${at}`, at) : item(KNOWN, 1)));
        return Buffer.from(`admin/${method} [${before}[${list}]${after}]`);
      },
      run,
    },
  ];
}

/** Each list of each call of client.proto, so that a new call is tried without being named here. */
const lists = Object.entries(clientFields["CallRequest"] ?? {}).flatMap(([call, optional]) => {
  const type = optional.replace("?", "");
  return Object.entries(clientFields[type] ?? {}).flatMap(([field, of]) =>
    of.endsWith("[]") ? { call, type, field, of: of.slice(0, -2) } : [],
  );
});

function drawCall({ below }: Draw, count: number, knownId: string): string {
  const { call, type, field, of } = lists[below(lists.length)] as (typeof lists)[number];
  const isDistinct = below(2) === 0;
  const choice = below(1000);
  // The topic and the group have to outlive the call.
  const [known, id] = call.startsWith("delete") ? ["other", Buffer.alloc(16, 1).toString("base64")] : [KNOWN, knownId];
  const sample = (sampled: string, at: number): unknown => {
    const enumeration = Object.values(clientEnums[sampled] ?? {});
    if (enumeration.length > 0) return enumeration[choice % enumeration.length];
    if (sampled === "string") return at === 0 ? known : `${known}${at}`;
    if (sampled === "bytes") return id;
    const fields = clientFields[sampled];
    if (fields === undefined) return at;
    const required = Object.entries(fields).filter(([name, each]) => name === "validateOnly" || !/[?\]]$|^bool$/.test(each));
    return Object.fromEntries(required.map(([name, each]) => [name, name === "validateOnly" ? true : sample(each, at)]));
  };
  const items = listOf(count, (at) => JSON.stringify(sample(of, isDistinct ? at : 0)));
  return `${call} ${JSON.stringify({ ...(sample(type, 0) as object), [field]: [] }).replace("[]", () => `[${items}]`)}`;
}
