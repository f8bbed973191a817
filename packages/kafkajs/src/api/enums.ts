// These are enums, unlike elsewhere in Ottla, because programs use their members as types and assign plain numbers to them.

export enum logLevel {
  NOTHING = 0,
  ERROR = 1,
  WARN = 2,
  INFO = 4,
  DEBUG = 5,
}

export enum CompressionTypes {
  None,
  GZIP,
  Snappy,
  LZ4,
  ZSTD,
}

export enum ConfigResourceTypes {
  UNKNOWN = 0,
  TOPIC = 2,
  BROKER = 4,
  BROKER_LOGGER = 8,
}

export enum ConfigSource {
  UNKNOWN,
  TOPIC_CONFIG,
  DYNAMIC_BROKER_CONFIG,
  DYNAMIC_DEFAULT_BROKER_CONFIG,
  STATIC_BROKER_CONFIG,
  DEFAULT_CONFIG,
  DYNAMIC_BROKER_LOGGER_CONFIG,
}

export enum AclResourceTypes {
  UNKNOWN,
  ANY,
  TOPIC,
  GROUP,
  CLUSTER,
  TRANSACTIONAL_ID,
  DELEGATION_TOKEN,
}

export enum AclOperationTypes {
  UNKNOWN,
  ANY,
  ALL,
  READ,
  WRITE,
  CREATE,
  DELETE,
  ALTER,
  DESCRIBE,
  CLUSTER_ACTION,
  DESCRIBE_CONFIGS,
  ALTER_CONFIGS,
  IDEMPOTENT_WRITE,
}

export enum AclPermissionTypes {
  UNKNOWN,
  ANY,
  DENY,
  ALLOW,
}

export enum ResourcePatternTypes {
  UNKNOWN,
  ANY,
  MATCH,
  LITERAL,
  PREFIXED,
}

// Those of kafkajs do not map numbers back to names, and programs list them with `Object.keys` and `Object.values`.
for (const each of [
  logLevel,
  CompressionTypes,
  ConfigResourceTypes,
  ConfigSource,
  AclResourceTypes,
  AclOperationTypes,
  AclPermissionTypes,
  ResourcePatternTypes,
])
  for (const value of Object.values(each)) if (typeof value === "number") Reflect.deleteProperty(each, value);
