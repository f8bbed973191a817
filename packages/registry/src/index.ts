// The schema registry that a node serves: Confluent's API, without HTTP itself.

export { inlineJobs } from "./inline-jobs.ts";
export { Registry, type RegistryRequest, type RegistryResponse } from "./registry.ts";
