// Installs the extras of the folders that are named, or of all.
import { FOLDERS_WITH_EXTRAS, installExtras } from "./support/extras.ts";

const named = process.argv.slice(2);
for (const folder of named.length > 0 ? named : FOLDERS_WITH_EXTRAS) installExtras(folder);
