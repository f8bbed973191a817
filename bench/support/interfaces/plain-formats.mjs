// The least that a program must do to import and export the benchmark's orders. It handles no quotes, binary data or mistakes.
// It is JavaScript because `plain-command.mjs` must not pay for a loader of TypeScript.

export function importRecords(format, text) {
  const lines = text.trimEnd().split("\n");
  if (format === "lines") return lines.map((value) => ({ value }));
  if (format === "json") return lines.map((line) => ({ value: JSON.stringify(JSON.parse(line)) }));
  const columns = lines.shift().split(",");
  return lines.map((line) => ({ value: JSON.stringify(Object.fromEntries(line.split(",").map((cell, at) => [columns[at], cell]))) }));
}

const asJson = ({ topic, partition, offset, timestamp, key }, value) =>
  `${JSON.stringify({ topic, partition, offset, timestamp, key: String(key), value })}\n`;

const LINES = {
  lines: ({ value }) => `${value}\n`,
  json: (record) => asJson(record, JSON.parse(record.value)),
  csv: ({ value }) => `${Object.values(JSON.parse(value)).join(",")}\n`,
  contains: (record) => (record.value.includes("customer-7") ? LINES.json(record) : ""),
  events: (record) => `id: ${record.partition}.${record.offset}\ndata: ${LINES.json(record)}\n`,
  where(record) {
    const value = JSON.parse(record.value);
    return value.total > 100 ? asJson(record, value) : "";
  },
};

export async function exportRecords(ottla, topic, format, output) {
  if (format === "csv") output.write("id,customer,total,note\n");
  for await (const { records } of ottla.consumer({ assign: [topic], until: "end" }).batches())
    output.write(records.map(LINES[format]).join(""));
}
