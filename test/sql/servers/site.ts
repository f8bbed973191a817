import { join } from "node:path";
import { DatabaseServer } from "../../rigs/database-server.ts";
import { type CommitCutter, startCommitCutter } from "./commit-cutter.ts";
import { DRIVER_NAMES } from "./drivers.ts";

export const SITES = ["postgres", "pgbouncer", "mysql", "sqlite"] as const;

/** Where databases of one kind are. SQLite has neither a server nor a connection to cut. */
export interface Site extends AsyncDisposable {
  readonly drivers: readonly string[];
  readonly server: DatabaseServer | null;
  readonly cutter: CommitCutter | null;
  createDatabase(): { name: string; url: string };
}

export async function startSite(kind: (typeof SITES)[number], directory: string): Promise<Site> {
  const server = kind === "sqlite" ? null : await (kind === "mysql" ? DatabaseServer.mariadb() : DatabaseServer.postgres());
  const pooler = server && kind === "pgbouncer" ? await DatabaseServer.pgbouncer(server) : null;
  const cutter = server && (await startCommitCutter((pooler ?? server).port));
  let databases = 0;
  return {
    drivers: DRIVER_NAMES.filter((name) => name.startsWith(pooler === null ? kind : "postgres")),
    server,
    cutter,
    createDatabase() {
      const name = `${kind}${++databases}`;
      server?.createDatabase(name);
      return { name, url: server?.url(name, cutter?.port) ?? join(directory, name) };
    },
    async [Symbol.asyncDispose]() {
      for (const each of [pooler, server]) await each?.[Symbol.asyncDispose]();
      cutter?.[Symbol.dispose]();
    },
  };
}
