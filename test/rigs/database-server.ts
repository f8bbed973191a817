import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { untilTrue } from "../support/wait.ts";
import { freePort } from "./ports.ts";

const POSTGRES = "/usr/lib/postgresql";
/** None of the servers runs as root. */
const USER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : null;

export const hasDatabaseServers = [POSTGRES, "/usr/sbin/mariadbd", "/usr/sbin/pgbouncer"].every((path) => existsSync(path));

/** Postgres, MariaDB or PgBouncer from Debian's packages, on loopback and in a directory of its own. */
export class DatabaseServer implements AsyncDisposable {
  readonly port: number;
  readonly #scheme: string;
  readonly #directory = mkdtempSync(join(tmpdir(), "ottla-database-"));
  #command: readonly string[] = [];
  #child: ChildProcess | null = null;

  private constructor(scheme: string, port: number) {
    this.#scheme = scheme;
    this.port = port;
    if (USER !== null) chownSync(this.#directory, USER.uid, USER.gid);
  }

  static async postgres(): Promise<DatabaseServer> {
    const server = new DatabaseServer("postgres", await freePort());
    const bin = join(POSTGRES, String(Math.max(...readdirSync(POSTGRES).map(Number))), "bin");
    server.#run(`${bin}/initdb`, ["-D", ".", "-U", "root", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"]);
    // PgBouncer keeps its connections to every database that a check has used, which takes more than the default of 100.
    return await server.start([`${bin}/postgres`, "-D", ".", "-N", "300", "-h", "127.0.0.1", "-p", String(server.port), "-k", ""]);
  }

  static async mariadb(): Promise<DatabaseServer> {
    const server = new DatabaseServer("mysql", await freePort());
    const options = ["--no-defaults", `--datadir=${server.#directory}`, "--innodb-log-file-size=16M"];
    server.#run("mariadb-install-db", [...options, "--auth-root-authentication-method=normal"]);
    return await server.start(["/usr/sbin/mariadbd", ...options, "--bind-address=127.0.0.1", `--port=${server.port}`, "--socket=socket"]);
  }

  /** In transaction mode. */
  static async pgbouncer({ port }: DatabaseServer): Promise<DatabaseServer> {
    const server = new DatabaseServer("postgres", await freePort());
    const own = `listen_addr = 127.0.0.1\nlisten_port = ${server.port}\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\nserver_round_robin = 1\nignore_startup_parameters = options`;
    writeFileSync(join(server.#directory, "ini"), `[databases]\n* = host=127.0.0.1 port=${port} user=root\n[pgbouncer]\n${own}\n`);
    return await server.start(["/usr/sbin/pgbouncer", "ini"]);
  }

  url(database = this.#scheme, port = this.port): string {
    return `${this.#scheme}://root@127.0.0.1:${port}/${database}`;
  }

  createDatabase(name: string): void {
    this.execute(`create database ${name}`);
  }

  /** Runs a statement on a connection of its own.
   * @returns a line for each row */
  execute(sql: string): string {
    if (this.#scheme === "postgres") return this.#run("psql", [this.url(), "-Atc", sql]);
    return this.#run("mariadb", ["--no-defaults", "-h127.0.0.1", `-P${this.port}`, "-uroot", "-Ne", sql]);
  }

  async start(command = this.#command): Promise<this> {
    const [program = "", ...args] = (this.#command = command);
    const child = (this.#child = spawn(program, args, { ...USER, cwd: this.#directory, stdio: ["ignore", "ignore", "pipe"] }));
    let log = "";
    let isReady = false;
    // Each client that connects during a crash recovery adds a line, so the log may be long by the time the server is ready.
    child.stderr.on("data", (chunk) => {
      log = (log + chunk).slice(-100_000);
      isReady ||= /ready to accept connections|ready for connections|process up/.test(log);
    });
    await untilTrue(async () => child.exitCode !== null || isReady, 120_000, program).catch((cause: unknown) => {
      throw new Error(`${program} is not ready:\n${log.slice(-2_000)}`, { cause });
    });
    if (child.exitCode !== null) throw new Error(`${program} has ended:\n${log}`);
    return this;
  }

  /** Reaches the processes of Postgres too, each of which has a process group of its own. */
  signal(signal: "SIGSTOP" | "SIGCONT" | "SIGKILL"): void {
    this.#child?.kill("SIGSTOP");
    spawnSync("pkill", ["--signal", signal, "--parent", String(this.#child?.pid)]);
    this.#child?.kill(signal);
  }

  async kill(): Promise<void> {
    if (this.#child === null || this.#child.exitCode !== null) return;
    this.signal("SIGKILL");
    await once(this.#child, "close");
    this.#child = null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    rmSync(this.#directory, { recursive: true });
  }

  #run(program: string, args: readonly string[]): string {
    return execFileSync(program, args, { ...USER, cwd: this.#directory, stdio: "pipe", encoding: "utf8" });
  }
}
