// Writes docs/reference/errors.md from the error table. `npx tsx scripts/generate-errors-doc.ts [--check]`; --check only compares.
import { errors, type ErrorRow } from "../packages/protocol/src/error-table.ts";
import { writeGenerated } from "./support/write-generated.ts";

/** Codes from here on are never sent on the Kafka wire. */
const FIRST_OWN_CODE = 10_000;

/** Kafka's codes for features that Ottla lacks, and for requests between Kafka's own nodes. The page only names them. */
const FOREIGN = new Set([11, 61, 62, 63, 64, 65, 66, 94, 97, 98, 99, 108, 109, 116, 117, 118, 130, 131, 132, 135, 136]);

/** Codes that a client library handles by itself, or that only nodes exchange. The page only names these too. */
const OF_THE_PROTOCOL = new Set([
  4, 14, 16, 21, 34, 41, 46, 51, 52, 70, 71, 74, 75, 77, 79, 88, 95, 103, 106, 107, 110, 113, 114, 115, 119, 122, 123, 124, 129,
]);

function names(keep: (row: ErrorRow) => boolean): string {
  return Object.entries(errors)
    .filter(([, row]) => keep(row))
    .map(([name, { code }]) => `${name} (${code})`)
    .join(", ");
}

function table(keep: (row: ErrorRow) => boolean): string {
  const rows = Object.entries(errors).filter(([, row]) => keep(row) && !FOREIGN.has(row.code) && !OF_THE_PROTOCOL.has(row.code));
  const lines = rows.map(([name, { code, retriable, meaning }]) => `| ${code} | ${name} | ${retriable ? "yes" : ""} | ${meaning} |`);
  return `| Code | Name | Retriable | Meaning |\n|---|---|---|---|\n${lines.join("\n")}`;
}

const text = `# Error codes

<!-- Generated from packages/protocol/src/error-table.ts by npm run generate. Do not edit. -->

Every error has a code and a message. In your programs, check the code or its name, never the message. In \`@ottla/client\`, the name is in \`error.error\`.

A retriable error may succeed later, or on another broker. Clients retry these automatically until their timeout. Treat an unknown code as -1.

Some errors also have \`error.details\` (\`error_details\` in gRPC responses):

| Field | With | Holds |
|---|---|---|
| \`missingPermission\` | \`*_AUTHORIZATION_FAILED\` | \`principal\`, \`operation\`, \`resourceType\` and \`resource\`. The last is empty if the client may not learn the name, or if any resource would do. |
| \`damagedOffsets\` | \`KAFKA_STORAGE_ERROR\` | \`fromOffset\` and \`untilOffset\` (exclusive) of the records that cannot be read. For a \`read_committed\` consumer, the range may begin with the intact records of a transaction whose end marker may be damaged. A seek to \`untilOffset\` skips the whole range. |
| \`unsupportedLevel\` | \`FEATURE_UPDATE_FAILED\` | The requested \`level\`, if no node supports it. |
| \`invalidRecords\` | \`INVALID_RECORD\` | The \`indexes\` in the batch of the records without a registered schema id. |

## Kafka's error codes

${table((row) => row.code < FIRST_OWN_CODE)}

These matter only to client libraries and nodes, and are retriable: ${names((row) => OF_THE_PROTOCOL.has(row.code) && row.retriable)}. These are not: ${names((row) => OF_THE_PROTOCOL.has(row.code) && !row.retriable)}.

These concern Kafka's own nodes, or features that Ottla lacks, and are not retriable: ${names((row) => FOREIGN.has(row.code))}.

## Ottla's error codes

Kafka clients never receive these.

${table((row) => row.code >= FIRST_OWN_CODE)}
`;

writeGenerated("docs/reference/errors.md", text);
