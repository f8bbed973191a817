import { ConnectionError, OptionError } from "@ottla/client";
import { type ErrorName, ProtocolError } from "@ottla/protocol";
import { expect, test } from "vitest";
import { RetryPolicy } from "./retry-policy.ts";
import { translateError } from "./translate-error.ts";

const retry = new RetryPolicy({ retries: 2, factor: 0 });
const exhausted = (cause: object): object => ({ name: "KafkaJSNumberOfRetriesExceeded", retriable: false, retryCount: 2, cause });

test.each<[ErrorName, object]>([
  ["TOPIC_AUTHORIZATION_FAILED", { name: "KafkaJSProtocolError", type: "TOPIC_AUTHORIZATION_FAILED", code: 29, retriable: false }],
  ["PRODUCER_FENCED", { name: "KafkaJSProtocolError", type: "INVALID_PRODUCER_EPOCH", code: 47 }],
  ["SASL_AUTHENTICATION_FAILED", { name: "KafkaJSSASLAuthenticationError", retriable: false }],
  ["NOT_LEADER_OR_FOLLOWER", exhausted({ type: "NOT_LEADER_FOR_PARTITION", code: 6, retriable: true })],
])("%s has the class, type and code that a program knows from kafkajs", (name, expected) => {
  expect(translateError(new ProtocolError(name, "failed"), retry)).toMatchObject(expected);
});

test("a missing topic is reported as exhausted retries to a producer, and as a plain error to an admin", () => {
  const error = new ProtocolError("UNKNOWN_TOPIC_ID", "failed");
  const missing = { type: "UNKNOWN_TOPIC_OR_PARTITION", code: 3 };
  expect(translateError(error, retry, "admin")).toMatchObject(missing);
  expect(translateError(error, retry, "producer")).toMatchObject(exhausted(missing));
});

test.each([
  [true, "KafkaJSRequestTimeoutError"],
  [false, "KafkaJSConnectionError"],
])("a timeout tells whether the request was sent (%s), and to which broker", (sent, name) => {
  const error = new ProtocolError("REQUEST_TIMED_OUT", "failed", { cause: new ConnectionError("broker:9092", sent, "failed") });
  expect(translateError(error, retry)).toMatchObject(exhausted({ name, broker: "broker:9092" }));
});

test("advice names the options of kafkajs", () => {
  expect(translateError(new OptionError("tls", "Check the option tls, or raise requestTimeoutMs"), retry)).toMatchObject({
    name: "KafkaJSNonRetriableError",
    message: "Check the option ssl, or raise requestTimeout",
  });
});

test("the program's own error stays as it is", () => {
  const error = new TypeError("failed");
  expect(translateError(error, retry)).toBe(error);
});
