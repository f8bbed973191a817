import { kafka, ProtocolError } from "@ottla/protocol";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { duplicates, ResponseErrors } from "../response-errors.ts";

export const describeUserScramCredentials = defineApi({
  api: kafka.apis.describeUserScramCredentials,
  versions: [0, 0],
  async handle(broker, { version, context, body }) {
    const requested = (body.users ?? []).map(({ name }) => name);
    // Closes the connection if the request names too many items.
    checkItemCount("DescribeUserScramCredentials", requested);
    const responseErrors = new ResponseErrors(broker, kafka.apis.describeUserScramCredentials, version);
    try {
      const { users } = broker.operations.call("describeUsers", withTimeout(broker.components, context), { users: requested });
      const credentialsOf = new Map(users.map(({ name, credentials }) => [name, credentials]));
      const repeated = duplicates(requested);
      const results = [...new Set(requested.length === 0 ? credentialsOf.keys() : requested)].map((user) => {
        const credentialInfos = credentialsOf.get(user);
        if (repeated.has(user))
          return refused(user, new ProtocolError("DUPLICATE_RESOURCE", `The request names user "${user}" more than once`));
        if (credentialInfos === undefined)
          return refused(user, new ProtocolError("RESOURCE_NOT_FOUND", `There is no user "${user}" with a password`));
        return { user, errorCode: 0, errorMessage: null, credentialInfos };
      });
      return { errorCode: 0, errorMessage: null, results };
    } catch (error) {
      return { ...responseErrors.fromCaught(error), results: [] };
    }

    function refused(user: string, error: ProtocolError) {
      return { user, ...responseErrors.fromError(error), credentialInfos: [] };
    }
  },
});

/** Changes credentials. The response has one result for each user: the first error among the user's changes, or success. */
export const alterUserScramCredentials = defineApi({
  api: kafka.apis.alterUserScramCredentials,
  versions: [0, 0],
  async handle(broker, { version, context, body: { deletions, upsertions } }) {
    checkItemCount("AlterUserScramCredentials", [deletions, upsertions], (changes) => changes);
    const responseErrors = new ResponseErrors(broker, kafka.apis.alterUserScramCredentials, version);
    const none = new Uint8Array();
    const changes = [
      ...deletions.map(({ name: user, mechanism }) => ({ user, mechanism, remove: true, iterations: 0, salt: none, saltedPassword: none })),
      ...upsertions.map(({ name: user, ...change }) => ({ user, remove: false, ...change })),
      // `mechanism` and `iterations` are unsigned in the call to the controllers, so a negative value is sent as 0, which is just as
      // invalid.
    ].map((change) => ({
      ...change,
      passwordWithCurrentSalt: undefined,
      mechanism: Math.max(0, change.mechanism),
      iterations: Math.max(0, change.iterations),
    }));
    const users = [...new Set(changes.map(({ user }) => user))];
    try {
      const { outcomes } = await broker.operations.call("alterUsers", withTimeout(broker.components, context), { changes });
      const failures = new Map<string, (typeof outcomes)[number]>();
      for (const [index, { user }] of changes.entries()) {
        const outcome = outcomes[index];
        if (outcome !== undefined && outcome.errorCode !== 0 && !failures.has(user)) failures.set(user, outcome);
      }
      return { results: users.map((user) => ({ user, ...responseErrors.fromResult(failures.get(user) ?? success) })) };
    } catch (error) {
      const failure = responseErrors.fromCaught(error);
      return { results: users.map((user) => ({ user, ...failure })) };
    }
  },
});

const success = { errorCode: 0, errorMessage: "" };
