/** The database and the cluster cannot be kept in agreement without an operator. The message says what to do. */
export class SqlError extends Error {
  readonly code: "TABLE_MISSING" | "DATABASE_BEHIND" | "CLUSTER_BEHIND" | "TOPIC_RECREATED" | "INVALID_STATE";

  constructor(code: SqlError["code"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "SqlError";
    this.code = code;
  }
}

export const AFTER_A_WIPE = "If you have wiped the cluster, call database.resetForNewCluster(ottla)";

/** @param statement such as "DELETE" */
export function noEffectError(statement: string, table: string): SqlError {
  const fix = "Remove the row-level security, rule or trigger that prevents it";
  return new SqlError("INVALID_STATE", `Cannot continue: ${statement} on ${table} has had no effect. ${fix}`);
}
