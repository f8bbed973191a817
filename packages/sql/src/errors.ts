/** The database and the cluster cannot be kept in agreement without an operator. The message says what to do. */
export class SqlError extends Error {
  readonly code: "TABLE_MISSING" | "DATABASE_BEHIND" | "CLUSTER_BEHIND" | "TOPIC_RECREATED" | "INVALID_STATE";

  constructor(code: SqlError["code"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "SqlError";
    this.code = code;
  }
}
