import { errorName, errors, kafka, type pb } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { toController } from "./lookups.ts";
import { changeEach, outcomeOf } from "./outcomes.ts";

export async function describeUsers(attempt: KafkaAttempt, call: pb.DescribeUsersCall): Promise<pb.DescribeUsersAnswer> {
  // An empty list means all users. So does null, but Kafka never responds to that if it has to reject it, which blocks the connection.
  const users = Array.from(new Set(call.users), (name) => ({ name }));
  const response = await attempt.request(kafka.apis.describeUserScramCredentials, { users });
  attempt.check(response.errorCode, "Cannot describe users", { message: response.errorMessage });
  const found = response.results.filter(({ errorCode }) => errorName(errorCode) !== "RESOURCE_NOT_FOUND");
  for (const { user, errorCode, errorMessage: message } of found) attempt.check(errorCode, `Cannot describe user "${user}"`, { message });
  return {
    users: found
      .map(({ user, credentialInfos }) => ({
        name: user,
        credentials: credentialInfos
          .map(({ mechanism, iterations }) => ({ mechanism, iterations, salt: undefined }))
          .sort((one, other) => one.mechanism - other.mechanism),
        passwordId: "",
      }))
      .sort((one, other) => (one.name < other.name ? -1 : 1)),
  };
}

/** Kafka refuses two changes of one user in a request, so each mechanism has a request of its own. */
export async function alterUsers(attempt: KafkaAttempt, { changes }: pb.AlterUsersCall): Promise<pb.AlterUsersAnswer> {
  const outcomes = new Map<string, pb.Outcome>();
  for (const mechanism of new Set(changes.map((change) => change.mechanism))) {
    const named = changes.filter((change) => change.mechanism === mechanism).map((change) => ({ ...change, name: change.user }));
    const names = named.map(({ name }) => name);
    const results = await changeEach(attempt, names, async (left) => {
      const wanted = named.filter(({ name }) => left.has(name));
      const request = { deletions: wanted.filter(({ remove }) => remove), upsertions: wanted.filter(({ remove }) => !remove) };
      const response = await attempt.request(kafka.apis.alterUserScramCredentials, request, await toController(attempt));
      return response.results.map((result) => [result.user, result] as const);
    });
    for (const result of results) outcomes.set(`${mechanism}/${result.user}`, outcomeOf(result));
  }
  const unknown = outcomeOf({ errorCode: errors.UNKNOWN_SERVER_ERROR.code });
  return { outcomes: changes.map(({ mechanism, user }) => outcomes.get(`${mechanism}/${user}`) ?? unknown) };
}
