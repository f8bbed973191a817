/**
 * Takes the words of the HTTP API out of a message: error codes, and the option that dialogs offer as the checkbox "Force". The many
 * options of an import have their own table, in records/import-wording.ts.
 */
export function inPlainWords(message: string): string {
  return message
    .replaceAll(/ \[[A-Z]+(?:_[A-Z]+)+\]/g, "")
    .replaceAll("use the option force, which Kafka's protocol lacks, or run:", "tick “Force”, or run")
    .replace(/\buse force$/, "tick “Force”");
}
