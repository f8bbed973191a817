import { totalmem } from "node:os";

/** The memory that this process may use: the limit of its container, or else the memory of the machine. */
export function processMemoryLimit(): number {
  // Without a container's limit, Node.js returns 0 or a huge number.
  return Math.min(process.constrainedMemory() || Infinity, totalmem());
}
