// Runs the tests that every disk and store must pass in a plain Node.js, because Vitest does not start under Wine. Bundled by
// windows.long.test.ts, which puts the functions of collected-tests.ts in the place of Vitest's.
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeHost } from "@ottla/host";
import { diskContract } from "../../packages/host/src/contract/disk-contract.ts";
import { storeContract } from "../../packages/host/src/contract/store-contract.ts";
import { runCollected } from "./collected-tests.ts";

const { disk, stores } = nodeHost();
const open = async () => ({ disk, stores, directory: await mkdtemp(join(tmpdir(), "contract-")) });
diskContract("Windows", open);
storeContract("LevelDB on Windows", open);
await runCollected();
