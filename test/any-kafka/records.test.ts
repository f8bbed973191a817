import { expect, test } from "vitest";
import { createTopic, withKafkajsAdmin } from "./rig/cluster.ts";

test("a new topic is empty", async () => {
  const topic = await createTopic("empty");
  expect(await withKafkajsAdmin((admin) => admin.fetchTopicOffsets(topic))).toMatchObject([{ high: "0" }]);
});
