import { setImmediate as nextTurn } from "node:timers/promises";
import { nodeHost } from "@ottla/host";
import { type Encoding, encodingOf, type InputRecord } from "@ottla/records";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { ReadingThread } from "../../packages/gateway/src/thread/reading-thread.ts";
import { EncodingClient, type EncodingUser } from "../../packages/gateway/src/writing/encoding-client.ts";
import { EncodingServer } from "../../packages/gateway/src/writing/encoding-server.ts";

const { clock } = nodeHost();
const thread = new ReadingThread(clock, () => expect.unreachable());
afterAll(() => thread.close());

const task = { topic: "orders", encoding: encodingOf({ encode: true }) as Encoding };
const input: InputRecord = { line: 1, sharesLine: false, record: { value: "{}" } };

/** A user with a registry of its own, which decides its answer when a call begins. */
class User implements EncodingUser {
  readonly key: string;
  schemaId = 1;
  fields: object[] = [];
  isAllowed = true;
  calls = 0;
  workMs = 0;
  /** The answers wait for this. */
  gate: Promise<void> = Promise.resolve();
  readonly called = Promise.withResolvers<void>();

  constructor(key: string) {
    this.key = key;
  }

  readonly countWork = (ms: number): number => {
    this.workMs += ms;
    return 0;
  };

  readonly registry: EncodingUser["registry"] = async (_method, _path, _body, signal) => {
    const schema = JSON.stringify({ type: "record", name: "Order", fields: this.fields });
    const response = this.isAllowed
      ? { status: 200, body: { subject: "orders-value", version: 1, id: this.schemaId, schema } }
      : { status: 403, body: { error_code: 40301, message: `${this.key} may not` } };
    this.calls++;
    this.called.resolve();
    await this.gate;
    signal.throwIfAborted();
    return response;
  };
}

/** Returns the schema id with which each record was encoded. */
async function write(user: User, { signal = new AbortController().signal, inputs = repeated(1) } = {}): Promise<number[]> {
  using encoder = thread.encoder(task, user, signal);
  return await Array.fromAsync(encoder.encodeAll(inputs), ({ record }) => Buffer.from(record.value ?? "").readInt32BE(1));
}

async function* repeated(count: number): AsyncIterable<InputRecord> {
  for (let line = 1; line <= count; line++) yield { ...input, line };
}

test("requests of one user at the same time share the calls of the registry, and count toward the quota", async () => {
  const ann = new User("ann");
  expect((await Promise.all(Array.from({ length: 50 }, () => write(ann)))).flat()).toEqual(Array(50).fill(1));
  expect(ann.calls).toBeLessThanOrEqual(2);
  expect(ann.workMs).toBeGreaterThan(0);
});

test("a user never gets the schema that was fetched for another one", async () => {
  const [ann, bo] = [new User("ann"), new User("bo")];
  bo.isAllowed = false;
  await write(ann);
  const refused = { status: "rejected", reason: { error: "TOPIC_AUTHORIZATION_FAILED", message: expect.stringContaining("bo may not") } };
  const outcomes = await Promise.allSettled([ann, bo, ann, bo].map((user) => write(user)));
  expect(outcomes).toMatchObject([{ value: [1] }, refused, { value: [1] }, refused]);
});

test("a new version and a revoked permission apply to the next request, even while an older answer is on its way", async () => {
  const ann = new User("ann");
  const gate = Promise.withResolvers<void>();
  ann.gate = gate.promise;
  const earlier = write(ann);
  await ann.called.promise;
  ann.schemaId = 2;
  const later = write(ann);
  // The worker takes requests in order, so it has the later one once it has answered this one.
  await write(new User("bo"));
  gate.resolve();
  expect(await Promise.all([earlier, later])).toEqual([[1], [2]]);
  ann.fields = [{ name: "item", type: "string" }];
  await expect(write(ann)).rejects.toMatchObject({ error: "INVALID_REQUEST", message: expect.stringContaining("item") });
  ann.isAllowed = false;
  await expect(write(ann)).rejects.toMatchObject({ error: "TOPIC_AUTHORIZATION_FAILED" });
});

test("one request keeps its version, and gets every record when defaults make them larger than a batch", async () => {
  const ann = new User("ann");
  ann.fields = [{ name: "note", type: "string", default: "x".repeat(5000) }];
  const written = write(ann, { inputs: repeated(1200) });
  await ann.called.promise;
  ann.schemaId = 2;
  expect(await written).toEqual(Array(1200).fill(1));
});

test("a request that is aborted does not fail those that wait for the same schema", async () => {
  const ann = new User("ann");
  const gate = Promise.withResolvers<void>();
  ann.gate = gate.promise;
  const stop = new AbortController();
  const stopped = [write(ann, { signal: stop.signal }), write(ann, { signal: stop.signal })];
  const other = write(ann);
  await ann.called.promise;
  stop.abort(new Error("enough"));
  await Promise.all(stopped.map((each) => expect(each).rejects.toThrow("enough")));
  gate.resolve();
  expect(await other).toEqual([1]);
});

test("a thread that ends fails its requests, and the next request starts another one", { tags: "slow" }, async () => {
  const ann = new User("ann");
  ann.gate = new Promise(() => {});
  const waiting = write(ann);
  await ann.called.promise;
  await Promise.all([thread.close(), expect(waiting).rejects.toThrow("The thread that encodes records has ended")]);
  expect(await write(new User("ann"))).toEqual([1]);
});

/** Both sides in this thread, so that a test sees the messages, and whether the worker's side still holds a request. */
function inOneThread() {
  const { port1, port2 } = new MessageChannel();
  onTestFinished(() => port1.close());
  const worker = { messages: 0, isHolding: false };
  void new EncodingServer(port2, () => {
    worker.isHolding = true;
    return { [Symbol.dispose]: () => void (worker.isHolding = false) };
  });
  port2.on("message", () => worker.messages++);
  const client = new EncodingClient(port1, clock);
  const encode = (user: User, inputs = repeated(1)) => Array.fromAsync(client.encodeAll(task, user, inputs, new AbortController().signal));
  return { worker, encode };
}

test("the time that a request waits for the registry does not count toward the quota", async () => {
  let nowMs = 0;
  const now = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => now.mockRestore());
  const ann = new User("ann");
  ann.gate = ann.called.promise.then(() => void (nowMs += 1000));
  expect(await inOneThread().encode(ann)).toHaveLength(1);
  expect(ann.workMs).toBe(0);
});

test("a small request wakes the worker only for its records and its schema", async () => {
  const { worker, encode } = inOneThread();
  for (const count of [1, 2]) {
    await encode(new User("ann"));
    expect(worker).toEqual({ messages: 2 * count, isHolding: false });
    await nextTurn();
  }
});

test("the worker forgets a request that fails, or whose input ends after its last batch", async () => {
  const { worker, encode } = inOneThread();
  const ann = new User("ann");
  async function* endingLate(): AsyncIterable<InputRecord> {
    yield input;
    await ann.called.promise;
  }
  expect(await encode(ann, endingLate())).toHaveLength(1);
  await expect.poll(() => worker.isHolding).toBe(false);
  ann.fields = [{ name: "item", type: "string" }];
  await expect(encode(ann, repeated(2))).rejects.toMatchObject({ error: "INVALID_REQUEST" });
  await expect.poll(() => worker.isHolding).toBe(false);
});
