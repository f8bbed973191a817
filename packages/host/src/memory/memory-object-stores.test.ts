import { objectStoreContract } from "../contract/object-store-contract.ts";
import { memoryHost } from "./memory-host.ts";

objectStoreContract("in memory", () => memoryHost().objectStores.open("memory://test"), 1005);
