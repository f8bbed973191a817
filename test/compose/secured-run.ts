import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import { runTool } from "../compat/rig/run-tool.ts";
import { Compose } from "./compose.ts";
import { untilHealthy } from "./compose-run.ts";

const topic = "secured";
const user = "admin";

/** docker-compose.secure.yml as its first lines describe it: a command in a node, clients on the host with what the nodes have, and nobody
 * else.
 * @throws Error when one of them gets another answer than it should */
export async function runSecured(print: (line: string) => void): Promise<void> {
  await using compose = await Compose.up("docker-compose.secure.yml");
  for (const node of [1, 2, 3]) await untilHealthy(compose, node);
  await compose.exec(1, "ottla", "topic", "create", topic, "--partitions", "3");
  const ca = await compose.exec(1, "cat", "/certificates/ca.pem");
  const password = (await compose.exec(2, "cat", "/certificates/admin-password")).trim();
  await using ottla = new Ottla({ bootstrap: compose.bootstrap, tls: { ca }, user, password });
  await using producer = ottla.producer();
  await producer.send(topic, { value: "secret" });
  const read = await readWithKcat(compose, ca, password);
  if (read !== "secret") throw new Error(`kcat read ${JSON.stringify(read)} from the secured nodes`);
  await using stranger = new Ottla({ bootstrap: compose.bootstrap, tls: { ca } });
  const outcome = await stranger
    .producer()
    .send(topic, { value: "from nobody" })
    .then(
      () => "it was written",
      (error: unknown) => (error instanceof ProtocolError ? error.error : String(error)),
    );
  if (outcome !== "TOPIC_AUTHORIZATION_FAILED") throw new Error(`A record of a client without a user: ${outcome}`);
  print("The secured nodes are healthy, serve their user on the host and inside, and refuse a client without one");
}

async function readWithKcat(compose: Compose, ca: string, password: string): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "ottla-compose-"));
  try {
    const settings = {
      "bootstrap.servers": compose.kafkaBootstrap.join(","),
      "security.protocol": "SASL_SSL",
      "ssl.ca.location": join(directory, "ca.pem"),
      "sasl.mechanism": "SCRAM-SHA-512",
      "sasl.username": user,
      "sasl.password": password,
    };
    await writeFile(settings["ssl.ca.location"], ca);
    const file = join(directory, "kcat.conf");
    await writeFile(
      file,
      Object.entries(settings)
        .map(([name, value]) => `${name}=${value}\n`)
        .join(""),
      { mode: 0o600 },
    );
    return (await runTool(["kcat", "-F", file, "-C", "-q", "-e", "-o", "beginning", "-t", topic])).trim();
  } finally {
    await rm(directory, { recursive: true });
  }
}
