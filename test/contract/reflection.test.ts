import { once } from "node:events";
import { type ClientDuplexStream, credentials, loadPackageDefinition, makeGenericClientConstructor, Metadata, status } from "@grpc/grpc-js";
import type { ServiceClientConstructor, ServiceDefinition } from "@grpc/grpc-js";
import { loadFileDescriptorSetFromBuffer } from "@grpc/proto-loader";
import { ReflectionService } from "@grpc/reflection";
import descriptors from "protobufjs/ext/descriptor.js";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";

// The official definitions of the service, which the library adds to a server: v1, then v1alpha.
const definitions: ServiceDefinition[] = [];
new ReflectionService({}).addToServer({ addService: (service: ServiceDefinition) => definitions.push(service) });

let node: TestNode;

beforeAll(async () => void (node = await TestNode.start({ "grpc.reflection.enable": "true" })));

afterAll(() => node[Symbol.asyncDispose]());

interface Answer {
  readonly listServicesResponse?: { readonly service: readonly { readonly name: string }[] };
  readonly fileDescriptorResponse?: { readonly fileDescriptorProto: readonly Uint8Array[] };
  readonly errorResponse?: { readonly errorCode: number; readonly errorMessage: string };
}

/** Opens a stream, sends one request, and takes one answer. */
async function ask(service: ServiceDefinition | undefined, method: string, request: object): Promise<Answer> {
  const client = new (makeGenericClientConstructor(service ?? {}, ""))(String(node.bootstrap), credentials.createInsecure());
  const metadata = new Metadata();
  metadata.set("ottla-protocol", "1-1");
  const open = client[method] as unknown as (metadata: Metadata) => ClientDuplexStream<object, Answer>;
  const stream = open.call(client, metadata);
  try {
    stream.write(request);
    const [answer] = (await once(stream, "data")) as [Answer];
    const ended = once(stream, "end");
    stream.end();
    await ended;
    return answer;
  } finally {
    client.close();
  }
}

test.each([
  ["v1", 0],
  ["v1alpha", 1],
])("a tool that knows only the address learns the contract by reflection %s and calls the node", async (_version, place) => {
  const reflect = (request: object): Promise<Answer> => ask(definitions[place], "ServerReflectionInfo", request);
  const { listServicesResponse } = await reflect({ host: "localhost", listServices: "*" });
  expect(listServicesResponse).toEqual({ service: [{ name: "ottla.v1.Client" }, { name: "ottla.v1.Records" }] });

  const { fileDescriptorResponse } = await reflect({ fileContainingSymbol: "ottla.v1.Client" });
  const file = (fileDescriptorResponse?.fileDescriptorProto ?? []).map((bytes) =>
    descriptors.FileDescriptorProto.decode(Uint8Array.from(bytes)),
  );
  const contract = loadFileDescriptorSetFromBuffer(Buffer.from(descriptors.FileDescriptorSet.encode({ file }).finish()));
  const { v1 } = loadPackageDefinition(contract)["ottla"] as unknown as { v1: { Client: ServiceClientConstructor } };
  expect(await ask(v1.Client.service, "Call", { correlation_id: 7, timeout_ms: 10_000, metadata: {} })).toMatchObject({
    correlation_id: 7,
    metadata: { brokers: [{ node_id: 1 }] },
  });

  expect(await reflect({ fileByFilename: "ottla/v1/client.proto" })).toMatchObject({ fileDescriptorResponse });
  const { errorResponse } = await reflect({ fileContainingSymbol: "ottla.v1.Node" });
  expect(errorResponse).toEqual({ errorCode: 5, errorMessage: expect.stringContaining('no symbol "ottla.v1.Node"') });
});

/** The full names that messages declare, and those that their fields refer to. */
function typeNames(messages: readonly descriptors.IDescriptorProto[], scope: string): { declared: string[]; used: string[] } {
  const declared: string[] = [];
  const used: string[] = [];
  for (const { name, field, nestedType, enumType } of messages) {
    const within = `${scope}.${name}`;
    const nested = typeNames(nestedType ?? [], within);
    declared.push(within, ...(enumType ?? []).map((type) => `${within}.${type.name}`), ...nested.declared);
    used.push(...(field ?? []).flatMap(({ typeName }) => typeName || []), ...nested.used);
  }
  return { declared, used };
}

test("the contract refers to types by the full names that it declares, as Go's reader of descriptors demands", async () => {
  const { fileDescriptorResponse } = await ask(definitions[0], "ServerReflectionInfo", { fileByFilename: "ottla/v1/client.proto" });
  const [bytes] = fileDescriptorResponse?.fileDescriptorProto ?? [];
  const file = descriptors.FileDescriptorProto.decode(Uint8Array.from(bytes ?? []));
  const { messageType: nestedType, enumType } = file;
  const { declared, used } = typeNames([{ name: "v1", nestedType, enumType }], ".ottla");
  expect(used).toContain(".ottla.v1.ConfigEntry");
  expect(used.filter((name) => !declared.includes(name))).toEqual([]);
});

test("a reflection request that is too long ends the call with the limit", async () => {
  await expect(ask(definitions[0], "ServerReflectionInfo", { fileByFilename: "a".repeat(5000) })).rejects.toMatchObject({
    code: status.INVALID_ARGUMENT,
    details: expect.stringContaining("may have at most 4096 bytes"),
  });
});
