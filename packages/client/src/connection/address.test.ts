import { expect, test } from "vitest";
import { OptionError } from "../errors.ts";
import { Ottla } from "../ottla.ts";

test.each<[string, unknown, string]>([
  [
    "a missing environment variable",
    undefined,
    'The option bootstrap is missing (it is undefined): give the address of a broker, such as "localhost:9093"',
  ],
  ["an empty list", [], 'name at least one broker, such as "localhost:9093"'],
  ["a port as text", "9093", 'Cannot use bootstrap entry "9093": it is a port without a host; give "localhost:9093"'],
  ["a port as a number", 9193, 'Cannot use bootstrap entry 9193: it is a port without a host; give "localhost:9193"'],
  [
    "a port after an address",
    "localhost:9093,9193",
    'Cannot use bootstrap entry "9193": it is a port without a host; give "localhost:9193"',
  ],
  ["a listener of Kafka", "PLAINTEXT://kafka:9092", 'it must be host:port; leave out "PLAINTEXT://"'],
  ["a secured listener of Kafka", "SASL_SSL://kafka:9092", 'leave out "SASL_SSL://", and set tls: true, user and password'],
  ["a colon and a port", ":9093", 'Cannot use bootstrap entry ":9093": it is a port without a host; give "localhost:9093"'],
])("if bootstrap is %s, the error says what to pass instead", (_, bootstrap, message) => {
  const make = (): Ottla => new Ottla({ bootstrap: bootstrap as string });
  expect(make).toThrow(OptionError);
  expect(make).toThrow(message);
});
