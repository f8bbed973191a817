import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions, newTopic } from "../commands/decisions.test.kit.ts";

function errorsAt(level: number, value: string): unknown[] {
  const decisions = new Decisions({}, level);
  decisions.broker(1, 1);
  const setting = { name: "cleanup.policy", value };
  const [created] = decisions.create(newTopic({ name: "new", replicationFactor: 1, configs: [setting] }));
  decisions.create(newTopic({ name: "existing", replicationFactor: 1 }));
  const changes = [{ ...setting, operation: pb.AlterOperation.ALTER_SET }];
  const resources = [
    { type: pb.ResourceType.RESOURCE_TOPIC, name: "existing", replace: false, changes },
    { type: pb.ResourceType.RESOURCE_BROKER, name: "", replace: false, changes },
  ];
  const { reply } = decisions.command(1, { case: "alterConfigs", value: { resources, validateOnly: false } });
  return [created, ...(reply.case === "alterConfigs" ? reply.value.resources : [])].map((result) => result?.errorMessage);
}

test.for(["", "compact,compact"])("cleanup.policy=%j, at which older nodes would stop, waits for metadata.version 18", (value) => {
  expect(errorsAt(17, value)).toEqual(Array.from({ length: 3 }, () => expect.stringContaining("ottla feature upgrade")));
  expect(errorsAt(18, value)).toEqual(["", "", ""]);
});
