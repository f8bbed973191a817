import type { PeerCertificate } from "@ottla/host";
import { assert } from "@ottla/protocol";
import type { PrincipalRule } from "@ottla/settings";
import { compileRulePattern } from "./principal-patterns.ts";

/** The names of a certificate's user, without `User:`. */
export interface CertificateUserNames {
  readonly name: string;
  /** The name that Kafka would give the client, if it is different. ACLs and quotas for that name apply too. */
  readonly kafkaName: string | undefined;
}

/**
 * The principal of a client that has presented a certificate. The first rule of `ssl.principal.mapping.rules` whose pattern matches the
 * whole subject decides. Takes linear time, whatever the pattern.
 *
 * Java writes some subjects differently: `emailAddress=a@b.c,CN=alice` is `1.2.840.113549.1.9.1=#16056140622e63,CN=alice` there. Rules are
 * matched with both forms, so that those written for Kafka work. If the forms result in different names, the client has both: quotas and
 * ACLs that were made for either still apply.
 * @returns null if no rule matches: the client is then refused
 */
export function principalOfCertificate(
  rules: readonly PrincipalRule[],
  { subject, javaName }: Pick<PeerCertificate, "subject" | "javaName">,
): CertificateUserNames | null {
  let kafkaName: string | null = null;
  for (const rule of rules) {
    const name = applyRule(rule, subject);
    // Kafka's name comes from the first rule that matches Java's form. That may be an earlier rule than the one that gives the name.
    kafkaName ??= javaName === subject ? name : applyRule(rule, javaName);
    if (name !== null) return { name, kafkaName: kafkaName === null || kafkaName === name ? undefined : kafkaName };
  }
  return kafkaName === null ? null : { name: kafkaName, kafkaName: undefined };
}

/** The user name that a rule derives from a subject; null if its pattern does not match. */
function applyRule(rule: PrincipalRule, subject: string): string | null {
  const pattern = compileRulePattern(rule);
  assert(!("problem" in pattern), "a node checks its rules when it starts");
  const match = pattern.matcher(subject);
  if (!match.matches()) return null;
  // In the replacement, $0 to $9 stand for groups of the match, and a backslash escapes the next character. A group that the pattern lacks
  // stays as text.
  const name = rule.replacement.replace(/\$(\d)|\\(.)/g, (_, group: string | undefined, escaped: string | undefined) =>
    group === undefined ? (escaped ?? "") : Number(group) <= match.groupCount() ? (match.group(Number(group)) ?? "") : `$${group}`,
  );
  return rule.letters === "lower" ? name.toLowerCase() : rule.letters === "upper" ? name.toUpperCase() : name;
}
