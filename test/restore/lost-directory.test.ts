import { mkdtempDisposable, rename } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Ottla } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import { expect, test } from "vitest";

test("an idle cluster whose backup directory is gone reports that, and names no restore point until the directory is back", async () => {
  await using root = await mkdtempDisposable(join(tmpdir(), "ottla-"));
  const [backup, away] = [join(root.path, "backup"), join(root.path, "away")];
  const config = {
    "data.dir": join(root.path, "data"),
    "grpc.listeners": "127.0.0.1:0",
    "remote.storage.url": pathToFileURL(backup).href,
    "remote.backup.interval.ms": "500",
  };
  await using node = await Node.start({ config, logger: silentLogger });
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger: false });
  const status = () => expect.poll(() => ottla.admin().describeBackup(), { timeout: 20_000 });
  const intact = { behind: false, working: false, newestPointMs: expect.any(Number), checkedMs: expect.any(Number) };
  await status().toMatchObject(intact);

  await rename(backup, away);
  const problems = [{ reason: expect.stringContaining("is mounted") }];
  await status().toMatchObject({ behind: true, problems, newestPointMs: null, oldestPointMs: null });

  await rename(away, backup);
  await status().toMatchObject(intact);
});
