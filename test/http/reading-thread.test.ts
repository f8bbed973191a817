import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { type Address, type DialOptions, type Network, nodeHost, silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { expect, test } from "vitest";
import { copyRecords, type ResponseOutput } from "../../packages/gateway/src/reading/copy-records.ts";
import { planRead } from "../../packages/gateway/src/reading/reading.ts";
import { ReadingThread } from "../../packages/gateway/src/thread/reading-thread.ts";

/** A node with 3000 records in the topic `orders`, a client, and a thread that reaches the node as that client does. */
class Setup implements AsyncDisposable {
  readonly ottla: Ottla;
  readonly thread: ReadingThread;
  readonly network: Network;
  readonly #host = nodeHost();
  readonly #node: Node;
  readonly #directory: string;

  private constructor(node: Node, directory: string) {
    const [name = "", port] = (node.bootstrap[0] ?? "").split(":");
    const dial: Network["dial"] = (_: Address, service: string, options: DialOptions) =>
      this.#host.network.dial({ host: name, port: Number(port) }, service, options);
    this.#node = node;
    this.#directory = directory;
    this.ottla = new Ottla({ bootstrap: node.bootstrap });
    this.thread = new ReadingThread(this.#host.clock, () => expect.unreachable());
    this.network = { dial } as Network;
  }

  static async create(): Promise<Setup> {
    const directory = await mkdtemp(join(tmpdir(), "ottla-thread-"));
    const config = { "data.dir": directory, "grpc.listeners": "127.0.0.1:0", "http.listeners": "" };
    const setup = new Setup(await Node.start({ config, logger: silentLogger }), directory);
    // A batch is read as a whole, so there are several.
    const records = Array.from({ length: 1000 }, (_, id) => ({ value: `{"id":${id}}` }));
    for (let batch = 0; batch < 3; batch++) await setup.ottla.producer().sendAll("orders", records);
    return setup;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.thread.close(), this.ottla.close(), this.#host.network.close()]);
    await this.#node.close();
    await rm(this.#directory, { recursive: true, force: true });
  }
}

const registry = (): never => expect.unreachable();
const wanted = {
  owner: "User:ann",
  topic: "orders",
  from: "beginning",
  follow: false,
  filter: { where: ["value.id>=0"] },
  limit: Infinity,
};

test("a search's CPU time counts toward its user's quota, both on the main thread and on the reading thread", async () => {
  await using setup = await Setup.create();
  const { ottla, thread, network } = setup;
  let text = "";
  let countedMs = 0;
  const output: ResponseOutput = {
    isFull: false,
    write: async (part) => void (text += Buffer.from(part as string).toString()),
    chargeCpuTime: async (ms) => void (countedMs += ms),
  };
  const { signal } = new AbortController();
  const reading = await planRead(ottla, wanted, signal);
  const rest = await copyRecords({ ottla, reading, decoder: null, isEvents: false, output, signal, maxRecords: 1000 });
  const beforeMs = countedMs;
  expect(beforeMs).toBeGreaterThan(0);
  if (rest === null) expect.unreachable();
  const countWork = (ms: number): number => {
    countedMs += ms;
    return 0;
  };
  await thread.read({ reading: rest, isEvents: false, isRegistryOptional: false }, { network, registry, countWork, signal }, (part) =>
    output.write(part),
  );
  expect(countedMs).toBeGreaterThan(beforeMs);
  expect(text.trim().split("\n")).toHaveLength(3000);
});

test("aborting a search at any moment does not end other searches", async () => {
  await using setup = await Setup.create();
  const { ottla, thread, network } = setup;
  const toTheEnd = await planRead(ottla, wanted, new AbortController().signal);
  // A search that follows the topic cannot finish before it is aborted, however fast it is.
  const following = await planRead(ottla, { ...wanted, follow: true }, new AbortController().signal);
  const read = async (signal: AbortSignal, reading = toTheEnd): Promise<number> => {
    let lines = 0;
    const write = async (part: Uint8Array): Promise<void> => void (lines += String(Buffer.from(part)).split("\n").length - 1);
    await thread.read({ reading, isEvents: false, isRegistryOptional: false }, { network, registry, countWork: () => 0, signal }, write);
    return lines;
  };
  const others = Array.from({ length: 3 }, () => read(new AbortController().signal));
  for (let waitMs = 0; waitMs < 20; waitMs++) {
    const stop = new AbortController();
    const enough = new Error("enough");
    const givenUp = read(stop.signal, following).catch((error: unknown) => error);
    if (waitMs > 0) await delay(waitMs);
    stop.abort(enough);
    expect(await givenUp).toBe(enough);
  }
  expect(await Promise.all([...others, read(new AbortController().signal)])).toEqual([3000, 3000, 3000, 3000]);
});

test("a registry that is down fails the read, and a schema that the user may not see fails only its records", async () => {
  await using setup = await Setup.create();
  const { ottla, thread, network } = setup;
  const { signal } = new AbortController();
  await ottla.producer().send("avro", { value: Uint8Array.of(0, 0, 0, 0, 1, 2) });
  const reading = await planRead(ottla, { ...wanted, topic: "avro", filter: { where: [] }, decode: ["value"] }, signal);
  const read = async (status: number): Promise<string> => {
    let text = "";
    const user = { network, countWork: () => 0, signal, registry: async () => ({ status, body: { error_code: status, message: "no" } }) };
    await thread.read(
      { reading, isEvents: false, isRegistryOptional: false },
      user,
      async (part) => void (text += Buffer.from(part).toString()),
    );
    return text;
  };
  await expect(read(503)).rejects.toMatchObject({ error: "BROKER_NOT_AVAILABLE" });
  expect(await read(403)).toContain('"valueError":"Cannot read schema 1.');
});
