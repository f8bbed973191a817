import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../rigs/ports.ts";
import { startInBackground } from "./background.ts";
import { run, tools } from "./tools.ts";

/** The one package that only a user who has logged in may publish, so that a test can make a release fail halfway. */
export const PROTECTED_PACKAGE = "@ottla/client";

export interface Registry extends AsyncDisposable {
  readonly url: string;
  /** Where it keeps tarballs, in a folder for each package. */
  readonly storage: string;
  /** Creates a user, and returns its token. */
  logIn(): Promise<string>;
}

/** Starts Verdaccio on loopback. It reads third-party packages from npm's configured registry, and never asks there for Ottla's. */
export async function startRegistry(folder: string): Promise<Registry> {
  const url = `http://127.0.0.1:${await freePort()}/`;
  const storage = join(folder, "storage");
  const config = {
    storage,
    listen: url,
    web: { enable: false },
    auth: { htpasswd: { file: join(folder, "htpasswd") } },
    max_body_size: "50mb",
    uplinks: { upstream: { url: (await run(["npm", "config", "get", "registry"])).trim(), maxage: "1h", timeout: "120s" } },
    packages: {
      [PROTECTED_PACKAGE]: { access: "$all", publish: "$authenticated" },
      "@ottla/*": { access: "$all", publish: "$all" },
      ottla: { access: "$all", publish: "$all" },
      "**": { access: "$all", proxy: "upstream" },
    },
    log: { type: "stdout", format: "json", level: "warn" },
  };
  await mkdir(folder);
  // JSON is YAML.
  await writeFile(join(folder, "config.yaml"), JSON.stringify(config));
  const server = await startInBackground([...tools.verdaccio, "--config", "config.yaml"], /http address/, { cwd: folder });
  return { url, storage, logIn: () => logIn(url), [Symbol.asyncDispose]: async () => server[Symbol.asyncDispose]() };
}

async function logIn(url: string): Promise<string> {
  const response = await fetch(`${url}-/user/org.couchdb.user:releaser`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name: "releaser", password: "only-for-this-test" }),
    signal: AbortSignal.timeout(60_000),
  });
  if (!response.ok) throw new Error(`Verdaccio created no user: ${await response.text()}`);
  return ((await response.json()) as { token: string }).token;
}
