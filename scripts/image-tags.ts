// Prints the tags of a release's image, one on each line, for .github/workflows/release.yml. Node.js runs it without `npm ci`.
import { Registry } from "./release/registry.ts";
import { imageTags } from "./release/tags.ts";

const [version, registry] = process.argv.slice(2);
if (version === undefined || registry === undefined) throw new Error("Usage: node scripts/image-tags.ts VERSION NPM_REGISTRY_URL");
console.log(imageTags(version, new Registry(registry).latestVersion()).join("\n"));
