// What the cashiers need from a cluster. The tests pass it to `useCluster`, and a real cluster gets it with `ottla apply setup.ts`.
import type { Setup } from "@ottla/client";
import { orders, payments } from "./cashier.ts";

// oxlint-disable-next-line import/no-default-export
export default {
  topics: [
    { ...orders, partitions: 6, configs: { "retention.ms": "30d" } },
    { ...payments, partitions: 6, configs: { "retention.ms": "365d" } },
  ],
  users: {
    shop: { write: [orders] },
    cashier: {
      read: [orders],
      write: [payments],
      groups: ["cashiers"],
      // `runExactlyOnce` makes the transactional id from the group and the cashier's name.
      transactionalIds: ["cashiers-*"],
    },
    accounting: { read: [payments] },
    // Runs `ottla apply setup.ts --check`.
    ci: { describe: ["*"], describeConfigs: ["*"], cluster: ["describe", "describeConfigs"] },
  },
  quotas: [{ user: "shop", limits: { producer_byte_rate: "10MB" } }],
} satisfies Setup;
