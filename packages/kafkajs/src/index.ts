// What kafkajs 2.2 exports. The published types must not import those of other packages, which need a newer compiler than many services have.
export * from "./api/admin-errors.ts";
export type * from "./api/admin.ts";
export type * from "./api/client.ts";
export type * from "./api/consumer.ts";
export * from "./api/enums.ts";
export * from "./api/errors.ts";
export type * from "./api/events.ts";
export type * from "./api/producer.ts";
export * from "./api/unused-errors.ts";
export type * from "./api/unused-types.ts";
export { AssignerProtocol, PartitionAssigners } from "./consumer/assigners.ts";
export { Kafka } from "./kafka.ts";
export { CompressionCodecs } from "./producer/compression.ts";
export { Partitioners } from "./producer/partitioners.ts";
