export * from "./index.js";
export function isKafkaJSError(error: unknown): boolean;
export function isRebalancing(error: unknown): boolean;
