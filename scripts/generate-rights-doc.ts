// Writes docs/reference/acls.md, and docs/internals/permissions-by-request.md from the table that brokers check.
// With --check it only compares.
import { type Requirement, requiredRights } from "../packages/metadata/src/access/required-rights.ts";
import { accessOperations, resourceTypes, type ResourceType } from "../packages/protocol/src/access/names.ts";
import { formatOperation, resourceTypeWord } from "../packages/protocol/src/access/words.ts";
import { writeGenerated } from "./support/write-generated.ts";

const types = Object.keys(resourceTypes) as ResourceType[];

function rightsOf(needed: Requirement): string {
  const all = types.flatMap((type) => {
    const operation = needed[type];
    return operation === undefined ? [] : [`${formatOperation(accessOperations[operation])} ${resourceTypeWord(resourceTypes[type])}`];
  });
  const instead =
    needed.clusterAlternative === undefined ? "" : `, or ${formatOperation(accessOperations[needed.clusterAlternative])} cluster`;
  return all.length === 0 ? "nothing" : all.join(", ") + instead;
}

const rows = Object.entries<Requirement>(requiredRights).map(
  ([operation, needed]) => `| ${operation} | ${(needed.apis ?? []).join(", ")} | ${rightsOf(needed)} |`,
);

const text = `# ACL reference

<!-- Generated from packages/metadata/src/access/required-rights.ts by npm run generate. Do not edit. -->

These are the permissions that clients need once the [authorizer](../operations/access-control.md#permissions-acls) is on, in the terms of \`ottla acl\`. They are the same for Kafka clients, gRPC and HTTP.

## Permissions by client

| Client | Needs |
|---|---|
| Producer | write topic |
| Transactional producer | write topic, write transactional-id |
| Consumer in a group | read topic, read group |
| Consumer that commits in a transaction | read topic, read group, write transactional-id |
| Job worker | read topic, read group; create topic and write topic for its [dead-letter topic](share-groups.md#dead-letters) |
| Tool that shows topics and their settings | describe topic, describe-configs topic |
| Administrator of topics | create topic, delete topic, alter topic, alter-configs topic |
| Administrator of groups | read topic, read group, delete group, alter-configs group |
| Administrator of brokers, users, ACLs and quotas | alter cluster, alter-configs cluster |

- \`read\`, \`write\`, \`delete\` and \`alter\` imply \`describe\`. \`alter-configs\` implies \`describe-configs\`.
- A resource that a client may not describe is left out of lists, and gives the same error whether it exists or not. A subscription pattern matches only topics that the client may describe.
- Topics are created automatically only for clients that may describe and create them.
- An idempotent producer needs \`idempotent-write cluster\` only if it may not write to any topic.
- Anyone may ask about their own permissions (\`explainAccess\` without a principal).

When a request is denied, the broker's log and \`ottla acl explain\` name the missing permission. The internals list the [permissions of each request](../internals/permissions-by-request.md).
`;

const byRequest = `# Permissions by request

<!-- Generated from packages/metadata/src/access/required-rights.ts by npm run generate. Do not edit. -->

A request needs each permission in its row, for the resources that it names. For example, an offset commit outside a transaction needs no permission on a transactional id.

| Operation | Kafka APIs | Needs |
|---|---|---|
${rows.join("\n")}
`;

writeGenerated("docs/reference/acls.md", text);
writeGenerated("docs/internals/permissions-by-request.md", byRequest);
