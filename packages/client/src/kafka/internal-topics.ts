/** Kafka keeps the state of groups and transactions in these topics. Lists and patterns leave them out. */
export const KAFKA_INTERNAL_TOPICS: ReadonlySet<string> = new Set(["__consumer_offsets", "__transaction_state", "__share_group_state"]);
