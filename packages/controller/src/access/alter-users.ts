import { sameSecret } from "@ottla/host";
import { checkUserName, type pb, ProtocolError, SCRAM_ITERATIONS, scramKeys, type ScramMechanism, scramMechanisms } from "@ottla/protocol";
import { metadataLimits } from "@ottla/settings";
import type { Context } from "../commands/context.ts";
import { outcomeOf } from "../commands/outcome.ts";
import type { PendingEntry } from "../state/pending-entry.ts";

const SALT_BYTES_MAX = 256;

/** Sets and removes the SCRAM credentials of users. Each change succeeds or fails independently of the others. */
export function alterUsers({ entry, config }: Context, { changes }: pb.AlterUsersCall): pb.AlterUsersAnswer {
  const changeCounts = new Map<string, number>();
  const keyOf = ({ user, mechanism }: pb.CredentialChange): string => `${mechanism}/${user}`;
  for (const change of changes) changeCounts.set(keyOf(change), (changeCounts.get(keyOf(change)) ?? 0) + 1);
  const outcomes = changes.map((change) =>
    // A ProtocolError that is thrown here becomes the error code of this change alone.
    outcomeOf(() => {
      if (changeCounts.get(keyOf(change)) !== 1)
        throw new ProtocolError("DUPLICATE_RESOURCE", `The request changes a credential of user "${change.user}" more than once`);
      alterCredential(entry, change, metadataLimits(config).users);
    }),
  );
  return { outcomes };
}

/**
 * Writes the record that sets or removes one credential.
 * @throws ProtocolError when the change is not possible
 */
export function alterCredential(entry: PendingEntry, change: pb.CredentialChange, maxUsers = Infinity): void {
  const { user, remove } = change;
  const mechanism = scramMechanisms.find(({ id }) => id === change.mechanism);
  if (mechanism === undefined)
    throw new ProtocolError(
      "UNSUPPORTED_SASL_MECHANISM",
      `There is no mechanism ${change.mechanism}; valid mechanisms are ${scramMechanisms.map(({ id, name }) => `${id} (${name})`).join(" and ")}`,
    );
  const { credentials } = entry.state;
  if (remove) {
    if (credentials.of(user)?.has(mechanism.id) !== true)
      throw new ProtocolError("RESOURCE_NOT_FOUND", `User "${user}" has no credential for ${mechanism.name}`);
    return entry.write({ case: "removeCredential", value: { user, mechanism: mechanism.id } });
  }
  checkUserName(user);
  checkCredential(change, mechanism);
  if (credentials.of(user) === undefined && credentials.userCount >= maxUsers)
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Cannot add user "${user}": the cluster allows at most ${maxUsers} users; delete some with "ottla user delete", or give the controllers more memory`,
    );
  const { iterations, salt, saltedPassword, passwordWithCurrentSalt } = change;
  const current = credentials.of(user)?.get(mechanism.id);
  // A new salt would disconnect the user's clients, because brokers cannot tell it from a new password.
  if (current?.iterations === iterations && passwordWithCurrentSalt !== undefined)
    if (sameSecret(scramKeys(mechanism, passwordWithCurrentSalt).storedKey, current.storedKey)) return;
  entry.write({
    case: "credential",
    value: { user, mechanism: mechanism.id, iterations, salt, ...scramKeys(mechanism, saltedPassword) },
  });
}

/** @throws ProtocolError UNACCEPTABLE_CREDENTIAL */
function checkCredential({ user, iterations, salt, saltedPassword }: pb.CredentialChange, { name, keyBytes }: ScramMechanism): void {
  const refuse = (why: string): never => {
    throw new ProtocolError("UNACCEPTABLE_CREDENTIAL", `Cannot set the ${name} credential of user "${user}": ${why}`);
  };
  const { min, max } = SCRAM_ITERATIONS;
  if (iterations < min || iterations > max) refuse(`it has ${iterations} iterations; ${min} to ${max} are allowed`);
  if (salt.byteLength === 0 || salt.byteLength > SALT_BYTES_MAX)
    refuse(`its salt has ${salt.byteLength} bytes; 1 to ${SALT_BYTES_MAX} are allowed`);
  if (saltedPassword.byteLength !== keyBytes) refuse(`the salted password has ${saltedPassword.byteLength} bytes, not ${keyBytes}`);
}
