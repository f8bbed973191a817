import { loadNodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { type CertificateUserNames, principalOfCertificate } from "./principal-of-certificate.ts";

function names(rules: string, subject: string, javaName = subject): CertificateUserNames | null {
  const { config } = loadNodeConfig({ flags: { "ssl.principal.mapping.rules": rules } });
  return principalOfCertificate(config.sslPrincipalMappingRules, { subject, javaName });
}

function principal(rules: string, subject: string): string | undefined {
  return names(rules, subject)?.name;
}

const duke = "CN=Duke,OU=ServiceUsers,O=Org,C=US";

// The examples of Kafka's documentation, and what its SslPrincipalMapper makes of them.
test.each([
  ["DEFAULT", duke, duke],
  ["RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,DEFAULT", duke, "Duke"],
  ["RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,DEFAULT", "CN=Duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "duke@sme"],
  ["RULE:^cn=(.*?),ou=(.*?),dc=(.*?),dc=(.*?)$/$1@$2/U", "cn=duke,ou=sme,dc=mycp,dc=com", "DUKE@SME"],
  ["RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L , RULE:^x$/y/", duke, "duke"],
  ["RULE:^OU=.*$/x/", duke, undefined],
  ["RULE:(?i)^cn=(duke),.*$/$1/L", duke, "duke"],
])("%s for %s", (rules, subject, expected) => {
  expect(principal(rules, subject)).toBe(expected);
});

test("a mapping rule whose pattern would backtrack catastrophically finishes on a long name", () => {
  expect(principal("RULE:^(a+)+$/$1/", `${"a".repeat(10_000)}b`)).toBeUndefined();
});

const today = "emailAddress=a@b.c,CN=alice";
const java = "1.2.840.113549.1.9.1=#16056140622e63,CN=alice";

test.each([
  ["without rules a client has both names", "DEFAULT", { name: today, kafkaName: java }],
  ["a rule that gives one name for both", "RULE:^.*CN=([^,]*).*$/$1/", { name: "alice", kafkaName: undefined }],
  ["a rule of Kafka adds its name", "RULE:^1\\.2\\.840[^,]*,CN=(.*)$/$1/,DEFAULT", { name: today, kafkaName: "alice" }],
  ["a rule of Kafka alone gives the only name", "RULE:^1\\.2\\.840[^,]*,CN=(.*)$/$1/", { name: "alice", kafkaName: undefined }],
  [
    "a rule for e-mail addresses keeps the client from a later rule",
    "RULE:^emailAddress=.*$/guest/,RULE:^.*CN=(.*)$/$1/",
    { name: "guest", kafkaName: undefined },
  ],
])("%s", (_, rules, expected) => {
  expect(names(rules, today, java)).toEqual(expected);
});
