import { fileURLToPath } from "node:url";
import type { Client } from "../client.ts";
import { plainKinds } from "../members/kinds.ts";
import { Driver } from "../rig/driver.ts";
import { platformatic as installed, versions, whyNot } from "../rig/tools.ts";
import { driven } from "./driven.ts";

const script = fileURLToPath(new URL("../drivers/platformatic.mjs", import.meta.url));

export const platformatic: Client = {
  name: "@platformatic/kafka",
  version: `@platformatic/kafka ${versions.platformaticKafka}`,
  whyNot: whyNot.platformatic,
  open: async (bootstrap) => driven(new Driver([process.execPath, script, bootstrap], installed.directory)),
  member: plainKinds["@platformatic/kafka"],
  missing: {
    "open-transactions": "it lists transactions and cannot abort those of others",
    rewind: "it sets offsets, and has no call for the first one",
    "api-versions": "it asks with every connection and shows nobody",
    quorum: "it has no such call",
    reassign: "it has no such call",
    "reassign-throttled": "it has no such call",
    elect: "it has no such call",
    verifiable: "a tool of Kafka's own",
    "verifiable-failover": "a tool of Kafka's own",
    performance: "a tool of Kafka's own",
  },
};
