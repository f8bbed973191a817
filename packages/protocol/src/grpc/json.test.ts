import { expect, test } from "vitest";
import * as pb from "./generated/client.ts";
import { answerToJson, callFromJson, callNames } from "./json.ts";

test("a call is read from JSON, and what is left out has its default", () => {
  const call = callFromJson("createTopics", { topics: [{ name: "orders", partitions: 3 }] });
  expect(call).toEqual({
    case: "createTopics",
    value: pb.CreateTopicsCall.create({ topics: [pb.NewTopic.create({ name: "orders", partitions: 3, replicationFactor: -1 })] }),
  });
});

test("every call can be asked with no fields, and is encoded", () => {
  for (const name of callNames)
    expect(pb.CallRequest.decode(pb.CallRequest.encode({ correlationId: 1, timeoutMs: 0, call: callFromJson(name, {}) })).call.case).toBe(
      name,
    );
});

test("enumerations are names or numbers, bytes are base64", () => {
  expect(callFromJson("describeConfigs", { resources: [{ type: "RESOURCE_TOPIC", name: "orders" }] })).toEqual(
    callFromJson("describeConfigs", { resources: [{ type: 2, name: "orders" }] }),
  );
  expect(callFromJson("metadata", { topicIds: ["AAEC"] })).toMatchObject({ value: { topicIds: [Buffer.from([0, 1, 2])] } });
});

test.each([
  ["createTopic", {}, 'There is no call "createTopic"; did you mean createTopics?'],
  ["createTopics", { topic: [] }, "There is no topic; did you mean topics?"],
  ["createTopics", { topics: [{ name: "a" }, { name: 7 }] }, "topics[1].name is 7; expected a string"],
  ["createTopics", { topics: { name: "a" } }, 'topics is {"name":"a"}; expected a list'],
  ["createTopics", { topics: [{ partitions: 1.5 }] }, "topics[0].partitions is 1.5; expected a whole number from"],
  ["metadata", [], "The request is []; expected an object with names"],
  ["metadata", { topicIds: ["%"] }, 'topicIds[0] is "%"; expected bytes in base64'],
  ["describeConfigs", { resources: [{ type: "TOPIC" }] }, 'resources[0].type is "TOPIC"; expected RESOURCE_UNSPECIFIED, RESOURCE_TOPIC'],
])("%s with %j is rejected, and the error names the wrong call or field", (name, json, text) => {
  expect(() => callFromJson(name, json)).toThrow(text);
});

test("an answer keeps the names of its fields, with enumerations by name", () => {
  const groups = [pb.ListedGroup.create({ group: "billing" })];
  expect(answerToJson({ case: "listGroups", value: pb.ListGroupsAnswer.create({ groups }) })).toMatchObject({
    groups: [{ group: "billing" }],
  });
});

test("names that every object inherits are no calls and no fields", () => {
  expect(() => callFromJson("constructor", {})).toThrow('There is no call "constructor"');
  expect(() => callFromJson("createTopics", { toString: 1 })).toThrow("There is no toString");
});
