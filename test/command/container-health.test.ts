import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { NodeProcess } from "../rigs/node-process.ts";
import { freePort } from "../rigs/ports.ts";
import { ottla, temporaryDirectory } from "./ottla.ts";

const script = fileURLToPath(new URL("../../deploy/container-health.cjs", import.meta.url));

/** @param pid of the process whose command line starts the node
 * @returns what the check prints, and its exit code: 0 for a healthy node */
function check(pid: number, env: Record<string, string> = {}): Promise<{ code: number | null; stdout: string }> {
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [script, `${pid}`], { env: { ...process.env, ...env } }, (_, stdout) =>
      resolve({ code: child.exitCode, stdout }),
    );
  });
}

test.skipIf(process.platform !== "linux")(
  "the image's health check finds the HTTP listener wherever it is, encrypted or not (Linux only: it reads /proc)",
  async () => {
    await using directory = await temporaryDirectory();
    const certificates = join(directory.path, "certificates");
    await ottla(["cert", "create", "--dir", certificates, "--node", "1"]);
    const http = `127.0.0.1:${await freePort()}`;
    const dataDir = join(directory.path, "data");
    const common = { "grpc.listeners": "127.0.0.1:0", "http.listeners": http };
    {
      await using node = await NodeProcess.start({ dataDir, settings: common });
      expect(await check(node.pid, { OTTLA_HTTP_LISTENERS: "127.0.0.1:1" })).toEqual({ code: 0, stdout: "ok\n" });
    }
    expect(await check(process.pid, { OTTLA_HTTP_LISTENERS: http })).toMatchObject({ code: 1 });
    const tls = { "ssl.keystore.location": join(certificates, "node-1.pem"), "http.security.protocol": "SSL" };
    await using _secured = await NodeProcess.start({ dataDir, settings: { ...common, ...tls } });
    expect(await check(process.pid, { OTTLA_HTTP_LISTENERS: http.replace("127.0.0.1", "0.0.0.0") })).toEqual({ code: 0, stdout: "ok\n" });
    expect(await check(process.pid, { OTTLA_HTTP_LISTENERS: "" })).toMatchObject({ code: 0 });
  },
);
