import net from "node:net";
import type { ISocketFactory, KafkaConfig, RequestEvent } from "kafkajs";
import { expect, test } from "vitest";
import { type Scene, useBoth } from "./both.ts";
import { serve } from "./loopback-servers.ts";
import { failureOf, FEW_RETRIES, firstValues, sendValue } from "./producing.ts";

const { onBoth, onOttla } = useBoth();
const EXCEEDED = { name: "KafkaJSNumberOfRetriesExceeded", retriable: false };
const INVALID = { name: "KafkaJSNonRetriableError", retriable: false };
const producerOf = (scene: Scene, config: Partial<KafkaConfig>) => scene.connect(scene.kafka(config).producer());
const deadBroker = () => serve((socket) => socket.destroy());
const fail = (): never => {
  throw new Error("broken");
};

/** The sockets of a program, which a test can break. */
class Network {
  readonly sockets: net.Socket[] = [];
  isDown = false;
  readonly socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
    const socket = this.isDown ? fail() : net.connect({ host, port }, onConnect);
    this.sockets.push(socket);
    return socket;
  };

  async cut(): Promise<void> {
    const open = this.sockets.filter(({ destroyed }) => !destroyed);
    await Promise.all(open.map((socket) => new Promise((resolve) => socket.destroy(new Error("ETIMEDOUT")).on("close", resolve))));
  }
}

test.concurrent("a producer sends only between connect and disconnect, and can connect again", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t");
    const producer = scene.kafka().producer();
    const seen: unknown[] = [];
    const removeListener = producer.on(producer.events.CONNECT, ({ type }) => seen.push(type));
    producer.on(producer.events.DISCONNECT, ({ type }) => seen.push(type));
    for (const change of [() => producer.connect(), () => producer.disconnect()])
      seen.push((await Promise.all([change(), failureOf(sendValue(producer, topic))]))[1]);
    seen.push((await failureOf(sendValue(producer, topic))).message);
    removeListener();
    // Not the offset, because kafkajs sometimes stores this message twice.
    return [...seen, (await sendValue(await scene.connect(producer), topic)).length];
  });
  expect(result).toMatchObject([
    "producer.connect",
    { name: "KafkaJSError" },
    "producer.disconnect",
    INVALID,
    "The producer is disconnected",
    1,
  ]);
});

test.concurrent("a second disconnect and a new connect wait for the messages of the first connection", () =>
  onOttla(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t"), scene.producer()]);
    for (const next of [() => producer.connect(), () => producer.disconnect()]) {
      let sent = 0;
      for (let at = 0; at < 20; at++) void sendValue(producer, topic, "v", { acks: at % 2 || -1 }).then(() => sent++);
      void producer.disconnect();
      await next();
      expect(sent).toBe(20);
    }
  }));

test.concurrent("connect before each send keeps the order, and makes no request once it is connected", () =>
  onOttla(async (scene) => {
    const topic = await scene.topic("t");
    const values = Array.from({ length: 200 }, (_, at) => `${at}`);
    const producer = scene.kafka().producer({ idempotent: true });
    await Promise.all(values.map(async (value) => sendValue(await scene.connect(producer), topic, value)));
    expect(await firstValues(scene, topic, 200)).toEqual(values);
    let requests = 0;
    producer.on(producer.events.REQUEST, () => requests++);
    for (const _ of values) await producer.connect();
    expect(requests).toBeLessThan(10);
  }));

test.concurrent("broken connections are opened again, and disconnect closes all", async (context) => {
  const result = await onBoth(async (scene) => {
    const network = new Network();
    const [topic, producer] = await Promise.all([scene.topic("t"), producerOf(scene, { socketFactory: network.socketFactory })]);
    await sendValue(producer, topic);
    await network.cut();
    const sent = await sendValue(producer, topic);
    await producer.disconnect();
    await context.expect.poll(() => network.sockets.every(({ destroyed }) => destroyed)).toBe(true);
    return sent;
  });
  expect(result).toMatchObject([{ baseOffset: "1" }]);
});

test.concurrent("during an outage the timeouts of calls do not add up, and the producer recovers although its logger throws", (context) =>
  onOttla(async (scene) => {
    const network = new Network();
    const config = { socketFactory: network.socketFactory, requestTimeout: 1_000, retry: FEW_RETRIES, logLevel: 2, logCreator: () => fail };
    const [topic, producer] = [await scene.topic("t"), scene.kafka(config).producer()];
    await context.expect.poll(async () => sendValue(await scene.connect(producer), topic)).toHaveLength(1);
    network.isDown = true;
    await network.cut();
    const sends = Array.from({ length: 1_000 }, (_, at) => sendValue(producer, topic, "v", { acks: at % 2 || -1 }));
    const errors = await Promise.all([...sends, producer.connect()].map(failureOf));
    expect(new Set(errors.map(({ name }) => name))).toEqual(new Set([EXCEEDED.name]));
    network.isDown = false;
    await context.expect.poll(() => sendValue(producer, topic)).toHaveLength(1);
  }));

test.concurrent("disconnect ends the endless retries of a send, of a connect and of a lookup that hangs", () =>
  onOttla(async (scene) => {
    const network = new Network();
    const config = { socketFactory: network.socketFactory, requestTimeout: 200, retry: { retries: Infinity } };
    const producer = await producerOf(scene, config);
    network.isDown = true;
    await network.cut();
    const hanging = scene.kafka({ ...config, brokers: () => new Promise(() => {}) }).producer();
    const calls = [sendValue(producer, "t"), producer.connect(), hanging.connect()].map(failureOf);
    await Promise.all([producer.disconnect(), hanging.disconnect()]);
    for (const { message } of await Promise.all(calls)) expect(message).toContain("closed");
  }));

test.concurrent.each<[string, object]>([
  ["no broker responds", {}],
  ["socketFactory throws", { socketFactory: fail }],
  ["socketFactory returns nothing", { socketFactory: () => {} }],
])("connect fails after its retries if %s", async (_, config) => {
  using dead = await deadBroker();
  const result = await onBoth(async (scene) => {
    const error = await failureOf(producerOf(scene, { brokers: [dead.address], retry: FEW_RETRIES, requestTimeout: 3_000_000, ...config }));
    return [error, Reflect.get(error, "retryCount"), error.cause instanceof scene.library.KafkaJSConnectionError];
  });
  expect(result).toEqual([EXCEEDED, 1, true]);
});

test.concurrent("brokers may be a function, and must not be empty", async () => {
  const result = await onBoth(async (scene) => {
    const sent = await sendValue(await producerOf(scene, { brokers: async () => scene.brokers }), await scene.topic("t"));
    const configs: object[] = [[], [undefined], () => [], () => {}].map((brokers) => ({ brokers }));
    return [sent, ...(await Promise.all(configs.map((config) => failureOf(producerOf(scene, config)))))];
  });
  expect(result).toMatchObject([[{ baseOffset: "0" }], INVALID, INVALID, INVALID, INVALID]);
});

test.concurrent("each address is tried even without retries, and a function is asked again until the retries are over", () =>
  onOttla(async (scene) => {
    using dead = await deadBroker();
    await producerOf(scene, { brokers: [dead.address, ...scene.brokers], retry: { retries: 0 } });
    const lookups = [fail, () => [dead.address]];
    await producerOf(scene, { brokers: () => lookups.shift()?.() ?? scene.brokers, retry: { retries: 10 } });
    await expect(producerOf(scene, { brokers: fail, retry: FEW_RETRIES, requestTimeout: 3_000_000 })).rejects.toThrow("broken");
  }));

test.concurrent("REQUEST describes each request, also one without a response", async () => {
  const result = await onBoth(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t"), producerOf(scene, { clientId: "my app" })]);
    await sendValue(producer, topic, "a longer value");
    await sendValue(producer, topic, "a longer value", { acks: 0 });
    const events: RequestEvent[] = [];
    producer.on(producer.events.REQUEST, (event) => event.payload.apiName === "Produce" && events.push(event));
    for (const acks of [0, 1]) await sendValue(producer, topic, "v", { acks });
    return events.map(({ type, payload }) => ({
      type,
      clientId: payload.clientId,
      hasSize: payload.size > 0,
      fields: Object.keys(payload).toSorted(),
    }));
  });
  expect(result).toMatchObject([{ type: "producer.network.request", clientId: "my app", hasSize: false }, { hasSize: true }]);
});
