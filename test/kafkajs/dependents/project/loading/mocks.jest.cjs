beforeEach(() => {
  jest.restoreAllMocks().resetModules().unmock("kafkajs");
});

test("a message makes a round trip in the sandbox", async () => {
  const { connected, createTopics, kafka, read } = require("../cluster.cjs");
  const cleanups = [];
  const scope = { after: (cleanup) => cleanups.push(cleanup) };
  const [topic] = await createTopics(["jest"]);
  const producer = await connected(scope, kafka.producer());
  const send = jest.spyOn(producer, "send");
  await producer.send({ topic, messages: [{ value: Buffer.from("tea") }] });
  const [{ value }] = await read(scope, topic, 1);
  for (const cleanup of cleanups) await cleanup();
  expect(value).toStrictEqual(Buffer.from("tea"));
  expect(send).toHaveBeenCalledTimes(1);
  await expect(producer.send({ topic, messages: [{ value }] })).rejects.toBeInstanceOf(Error);
});

test("spyOn replaces the class and its methods", () => {
  const kafkajs = require("kafkajs");
  for (const method of ["producer", "consumer", "admin", "logger"]) {
    jest.spyOn(kafkajs.Kafka.prototype, method).mockReturnValue(method);
    expect(new kafkajs.Kafka({ brokers: [] })[method]()).toBe(method);
  }
  jest.spyOn(kafkajs, "Kafka").mockImplementation(() => ({ isMock: true }));
  expect(new (require("kafkajs").Kafka)()).toEqual({ isMock: true });
});

test("an automatic mock has the methods and constants, and leaves kafkajs/src/errors alone", () => {
  jest.mock("kafkajs");
  const { Kafka, logLevel } = require("kafkajs");
  for (const method of ["producer", "consumer", "admin", "logger"]) {
    Kafka.prototype[method].mockReturnValue(method);
    expect(new Kafka({ clientId: "shop" })[method]()).toBe(method);
  }
  expect(Kafka).toHaveBeenCalledWith({ clientId: "shop" });
  expect(logLevel.INFO).toBe(4);
  expect(new (require("kafkajs/src/errors").KafkaJSError)("failed").retriable).toBe(true);
});

test("a partial mock keeps the rest", () => {
  jest.mock("kafkajs", () => ({ ...jest.requireActual("kafkajs"), Kafka: "mock" }));
  expect(require("kafkajs")).toMatchObject({ Kafka: "mock", CompressionTypes: { GZIP: 1 } });
});
