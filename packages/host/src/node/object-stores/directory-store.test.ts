import { randomUUID } from "node:crypto";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { nodeClock } from "@ottla/runtime";
import { objectStoreContract } from "../../contract/object-store-contract.ts";
import { temporaryDirectory } from "../../contract/temporary-directory.ts";
import { nodeHost } from "../node-host.ts";
import { nodeObjectStores } from "./node-object-stores.ts";

const root = temporaryDirectory();
const stores = nodeObjectStores({ disk: nodeHost().disk, clock: nodeClock, environment: {} });
const newDirectory = (): string => path.join(root, randomUUID(), "my backups");

objectStoreContract("a directory", () => stores.open(pathToFileURL(newDirectory()).href), 205);
