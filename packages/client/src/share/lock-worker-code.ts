// The build replaces this module by one that contains the code, so that programs can be bundled: scripts/support/embedded-files.ts.

/** lock-worker.ts and all that it imports, as one CommonJS module. Null when the client runs from its sources. */
export const lockWorkerCode: (() => Uint8Array) | null = null;
