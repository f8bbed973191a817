import { type ErrorName, kafka, pb, ProtocolError } from "@ottla/protocol";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { ErrorTextBudget } from "../error-texts.ts";
import { describeAssignment } from "../groups/consumer-group-describe.ts";
import { groupContext, groupErrorName } from "../groups/group-errors.ts";
import { stateName } from "../groups/list-groups.ts";
import { distinctIds } from "../limits.ts";
import { countErrorAndGetCode } from "../response-errors.ts";

/** Kafka's only assignor for share groups. */
const ASSIGNOR = "simple";

type DescribedGroup = kafka.ShareGroupDescribeResponse["groups"][number];

/** Describes share groups and their members. */
export const shareGroupDescribe = defineApi<kafka.ShareGroupDescribeRequest, kafka.ShareGroupDescribeResponse>({
  api: kafka.apis.shareGroupDescribe,
  versions: [1, 1],
  handle,
});

async function handle(
  { operations, components, metrics }: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.ShareGroupDescribeRequest>,
): Promise<kafka.ShareGroupDescribeResponse> {
  const { includeAuthorizedOperations } = body;
  const groupIds = distinctIds("ShareGroupDescribe", body.groupIds);
  // Limits the total size of the error messages in this response.
  const texts = new ErrorTextBudget();
  const failed = (groupId: string, error: ErrorName, text: string | null = null): DescribedGroup => {
    const errorCode = countErrorAndGetCode(metrics, "ShareGroupDescribe", version, error);
    const errorMessage = text === null ? null : texts.takeIfFits(text);
    return { errorCode, errorMessage, groupId, groupState: "", groupEpoch: 0, assignmentEpoch: 0, assignorName: "", members: [] };
  };
  if (groupIds.length === 0) return { groups: [] };
  try {
    // Asks the controllers. For each group the result has its stored `record`, its `members`, and its entry in the list of all groups
    // (`listed`).
    const found = await operations.call("findGroups", groupContext(components, context), groupIds);
    return {
      groups: groupIds.map((groupId): DescribedGroup => {
        const lookup = found.get(groupId);
        if (lookup instanceof ProtocolError) return failed(groupId, lookup.error, lookup.message);
        if (lookup?.record?.type !== pb.GroupType.SHARE)
          return failed(groupId, "GROUP_ID_NOT_FOUND", `There is no share group "${groupId}"`);
        const epoch = Math.max(0, ...lookup.members.map(({ generation }) => generation));
        return {
          errorCode: 0,
          groupId,
          groupState: stateName(lookup.listed?.state ?? pb.GroupState.UNKNOWN_STATE),
          groupEpoch: epoch,
          assignmentEpoch: epoch,
          assignorName: ASSIGNOR,
          members: lookup.members.map(({ memberId, generation, clientId, clientHost, consumer }) => ({
            memberId,
            memberEpoch: generation,
            clientId,
            clientHost,
            rackId: consumer?.rack || null,
            subscribedTopicNames: consumer?.subscription?.topics ?? [],
            assignment: describeAssignment(components.image, consumer?.assigned ?? []),
          })),
          ...(includeAuthorizedOperations && { authorizedOperations: components.access.authorizedOperations(context, "group", groupId) }),
        };
      }),
    };
  } catch (error) {
    const reason = groupErrorName(error);
    return { groups: groupIds.map((groupId) => failed(groupId, reason)) };
  }
}
