import { type ErrorName, kafka, ProtocolError } from "@ottla/protocol";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { ErrorTextBudget } from "../error-texts.ts";
import { checkItemCount } from "../limits.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { groupContext, groupErrorName, itemError } from "./group-errors.ts";

export const deleteGroups = defineApi<kafka.DeleteGroupsRequest, kafka.DeleteGroupsResponse>({
  api: kafka.apis.deleteGroups,
  versions: [0, 3],
  handle,
});

/** Relays the request to the controllers, which store the groups. */
async function handle(
  { operations, components, metrics }: KafkaComponents,
  { version, context, body: { groupsNames } }: KafkaRequest<kafka.DeleteGroupsRequest>,
): Promise<kafka.DeleteGroupsResponse> {
  checkItemCount("DeleteGroups", groupsNames);
  const texts = new ErrorTextBudget();
  const result = (groupId: string, error: ErrorName, message: string): kafka.DeleteGroupsResponse["results"][number] => {
    const errorCode = countErrorAndGetCode(metrics, "DeleteGroups", version, error);
    return { groupId, errorCode, errorMessage: errorCode === 0 ? null : texts.takeIfFits(message) };
  };
  try {
    const { groups } = await operations.call("deleteGroups", groupContext(components, context), { groups: [...groupsNames] });
    return { results: groups.map(({ group, errorCode, errorMessage }) => result(group, itemError(errorCode), errorMessage)) };
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    const reason = groupErrorName(error);
    return { results: groupsNames.map((group) => result(group, reason, error.message)) };
  }
}
