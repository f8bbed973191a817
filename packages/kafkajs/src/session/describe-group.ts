import { errors, kafka } from "@ottla/protocol";
import type { ConsumerGroupState, GroupDescription } from "../api/consumer.ts";
import type { Session } from "./session.ts";

/** The client's own description lacks the members' bytes, which programs decode with `AssignerProtocol`. */
export function describeGroup(session: Session, groupId: string): Promise<GroupDescription & { errorCode: number }> {
  return session.call(({ cluster }) =>
    cluster.callKafka(
      "DescribeGroups",
      async (attempt) => {
        const to = { group: groupId };
        // Up to version 5, an unknown group is "Dead" and no error.
        const [group] = (await attempt.request(kafka.apis.describeGroups, { groups: [groupId] }, { to, maxVersion: 5 })).groups;
        attempt.check(group?.errorCode ?? errors.UNKNOWN_SERVER_ERROR.code, `Cannot describe group "${groupId}"`, { from: to });
        const { groupState = "Unknown", protocolType = "", protocolData = "", members = [] } = group ?? {};
        return {
          errorCode: 0,
          groupId,
          state: groupState as ConsumerGroupState,
          protocolType,
          protocol: protocolData,
          members: members.map(({ memberId, clientId, clientHost, memberMetadata, memberAssignment }) => ({
            memberId,
            clientId,
            clientHost,
            memberMetadata: Buffer.from(memberMetadata),
            memberAssignment: Buffer.from(memberAssignment),
          })),
        };
      },
      { timeoutMs: session.timeoutMs },
    ),
  );
}
