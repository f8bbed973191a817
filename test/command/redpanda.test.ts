import { expect, test } from "vitest";
import { freePort, freePorts } from "../rigs/ports.ts";
import { ottla, type Outcome, temporaryDirectory } from "./ottla.ts";

test(
  "a Redpanda service that is its own seed starts, and passes the health check of its admin port",
  { tags: "slow" },
  async ({ skip }) => {
    skip((await freePort(9644)) !== 9644, "the admin port is in use");
    await using directory = await temporaryDirectory();
    const [kafka, grpc, rpc] = await freePorts(3);
    const flags = `--kafka-addr 127.0.0.1:${kafka} --advertise-rpc-addr localhost:${rpc} --seeds localhost:${rpc}`;
    const curl = (...args: string[]): Promise<Outcome> => ottla(["kafka", "curl", ...args]);
    const checks: Outcome[] = [];
    const { code } = await ottla(["kafka", "redpanda", "start", flags], {
      env: {
        OTTLA_DATA_DIR: directory.path,
        OTTLA_GRPC_LISTENERS: `127.0.0.1:${grpc}`,
        OTTLA_HTTP_LISTENERS: "127.0.0.1:0",
        OTTLA_NODE_LISTENERS: `127.0.0.1:${rpc}`,
      },
      interruptOn: "Ctrl-C",
      beforeInterrupt: async () => {
        checks.push(await curl("-f", "http://127.0.0.1:9644/v1/status/ready"));
        checks.push(await curl("-sf", "127.0.0.1:9644/v1/brokers"));
        checks.push(await curl("-X", "POST", "127.0.0.1:9644/v1/status/ready"));
      },
    });
    expect(code).toBe(0);
    expect(checks).toMatchObject([
      { code: 0, stdout: '{"status":"ready"}' },
      { code: 1, stderr: expect.stringContaining("status 404") },
      { code: 2, stderr: expect.stringContaining("curl [-f]") },
    ]);
  },
);
