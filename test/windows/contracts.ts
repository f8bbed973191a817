// Runs the tests that every disk and store must pass in a plain Node.js, because Vitest does not start under Wine. Bundled by
// windows.long.test.ts, which puts the functions of collected-tests.ts in the place of Vitest's.
import { mkdtempSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeHost } from "@ottla/host";
import { diskContract } from "../../packages/host/src/contract/disk-contract.ts";
import { objectStoreContract } from "../../packages/host/src/contract/object-store-contract.ts";
import { storeContract } from "../../packages/host/src/contract/store-contract.ts";
import { runCollected } from "./collected-tests.ts";

const { disk, stores, objectStores } = nodeHost();
const open = async () => ({ disk, stores, directory: await mkdtemp(join(tmpdir(), "contract-")) });
diskContract("Windows", open);
storeContract("LevelDB on Windows", open);
objectStoreContract("a directory on Windows", () => objectStores!.open(mkdtempSync(join(tmpdir(), "contract-"))), 205);
await runCollected();
