import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { apiExceptions } from "./api-exceptions.ts";
import { apisListedBy, RECORDED_KAFKA_VERSION, recordedApis } from "./kafka-api-versions.ts";

test(`a node lists the APIs and versions of Kafka ${RECORDED_KAFKA_VERSION}, except for those in the table of exceptions`, async () => {
  const expected = Object.entries(recordedApis).map(([name, [min, max]]) => {
    const exception = apiExceptions.find(({ apis, minVersion }) => apis.includes(name) && minVersion !== undefined);
    return [name, [exception?.minVersion ?? min, max]];
  });
  await using node = await TestNode.start();
  expect(await apisListedBy(node.kafkaBootstrap.join())).toEqual(Object.fromEntries(expected));
});

test("the table of exceptions names only APIs that Kafka lists, and only adds older versions to them", () => {
  for (const { apis, minVersion = -1 } of apiExceptions)
    for (const name of apis) expect(recordedApis[name]?.[0], name).toBeGreaterThan(minVersion);
});
