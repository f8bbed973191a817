import { errors } from "@ottla/protocol";
import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";

test("if the broker is too old to store group settings, the error says to upgrade", async () => {
  await using cluster = await FakeCluster.start();
  const refused = { type: 32, name: "g", errorCode: errors.INVALID_REQUEST.code };
  cluster.onAdminCall = ({ case: name }) =>
    name === "alterConfigs"
      ? {
          case: name,
          value: {
            resources: [{ ...refused, errorMessage: "Cannot alter the settings of a resource of type 32: topics are 2, brokers 4" }],
          },
        }
      : {
          case: "describeConfigs",
          value: {
            resources: [
              { ...refused, errorMessage: "Cannot describe settings of resources of type 32: topics are 2, brokers 4", configs: [] },
            ],
          },
        };
  const admin = cluster.client().admin();
  const reason = "The broker runs an older version, which cannot store group settings; upgrade every node first";
  await expect(cluster.run(admin.describeGroupConfigs("g"))).rejects.toThrow(reason);
  await expect(cluster.run(admin.alterGroupConfigs("g", { "consumer.session.timeout.ms": "50000" }))).rejects.toThrow(reason);
});
