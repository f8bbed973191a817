// lint-tarballs.mjs TARBALL…: prints what publint and attw find in each, as JSON. Their commands take only one package, and attw would
// load and warm up the TypeScript compiler each time.
import { readFile } from "node:fs/promises";
import { checkPackage, createPackageFromTarballData } from "@arethetypeswrong/core";
import { publint } from "publint";

const findings = {};
for (const file of process.argv.slice(2)) {
  const bytes = new Uint8Array(await readFile(file));
  const { packageName, types, problems } = await checkPackage(createPackageFromTarballData(bytes));
  const { messages } = await publint({ pack: { tarball: bytes.buffer }, strict: true });
  findings[packageName] = { publint: messages, attw: types ? problems : ["no types"] };
}
console.log(JSON.stringify(findings));
