import { Limiter } from "@ottla/runtime";

/** Node.js has four threads unless the variable says otherwise. */
const poolSize = Number(process.env["UV_THREADPOOL_SIZE"]) || 4;

/**
 * Keeps some threads of the process's pool free of syncs and writes. On a disk that hangs, they would take them all. The pool also resolves
 * host names, so the broker could then reach no other controller, and would not learn that it is demoted.
 */
export const syncThreads = new Limiter(Math.max(1, poolSize - Math.ceil(poolSize / 8)));
