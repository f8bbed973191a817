import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Driver } from "../../rig/driver.ts";
import { kafkaTool, whyNot } from "../../rig/tools.ts";
import type { Access, SecuredClient, SecuredSession } from "../client.ts";

const source = fileURLToPath(new URL("../drivers/Tools.java", import.meta.url));
const common = "org.apache.kafka.common.security";
const tools = "org.apache.kafka.tools";

export const java: SecuredClient = {
  name: "Kafka's tools",
  listener: "kafka",
  whyNot: whyNot.java,
  open,
  missing: {},
};

function open(): SecuredSession {
  const directory = mkdtemp(join(tmpdir(), "ottla-compat-"));
  // Java fetches tokens only from where this property permits.
  const permitted = directory.then((path) => `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${tokenUrl(path)}`);
  const driver = permitted.then((property) => new Driver([...kafkaTool, property, source]));
  let files = 0;
  const run = async (as: Access, tool: string, args: readonly string[], input = ""): Promise<string> => {
    const path = await directory;
    if (as.login !== undefined && "token" in as.login) await writeFile(join(path, "token"), as.login.token);
    const properties = join(path, `${(files += 1)}.properties`);
    await writeFile(properties, propertiesOf(as, path));
    const to = ["--bootstrap-server", as.bootstrap, "--command-config", properties];
    return (await driver).ask({ op: "run", tool, args: [...to, ...args], input });
  };
  const configs = (as: Access, user: string, ...args: string[]): Promise<string> =>
    run(as, "org.apache.kafka.tools.ConfigCommand", ["--entity-type", "users", "--entity-name", user, ...args]);
  return {
    async exchange(as, topic, value) {
      await run(as, `${tools}.ConsoleProducer`, ["--topic", topic], `${value}\n`);
      const from = ["--topic", topic, "--group", topic, "--from-beginning", "--max-messages", "1"];
      return (await run(as, `${tools}.consumer.ConsoleConsumer`, from)).split("\n")[0] ?? "";
    },
    refusal: (as) => run(as, `${tools}.TopicCommand`, ["--list"]).catch(String),
    async rules(as, topic, principal) {
      const rule = ["--topic", topic, "--operation", "Read", "--allow-principal", principal];
      await run(as, `${tools}.AclCommand`, ["--add", ...rule]);
      const text = await run(as, `${tools}.AclCommand`, ["--list", "--topic", topic]);
      await run(as, `${tools}.AclCommand`, ["--remove", "--force", ...rule]);
      return [...text.matchAll(/principal=([^,]+), host=\*, operation=READ, permissionType=ALLOW/g)].map(([, found = ""]) => found);
    },
    async setPassword(as, user, password) {
      await configs(as, user, "--alter", "--add-config", `SCRAM-SHA-512=[password=${password}]`);
    },
    async setQuota(as, user, bytesPerSecond) {
      await configs(as, user, "--alter", "--add-config", `producer_byte_rate=${bytesPerSecond}`);
      return Number(/producer_byte_rate=([\d.E]+)/.exec(await configs(as, user, "--describe"))?.[1]);
    },
    async [Symbol.asyncDispose]() {
      await (await driver)[Symbol.asyncDispose]();
      await rm(await directory, { recursive: true });
    },
  };
}

/** The file with the token, as a URL of Java. */
function tokenUrl(directory: string): string {
  return `file://${join(directory, "token")}`;
}

function propertiesOf({ ca, certificate, login }: Access, directory: string): string {
  const properties = {
    "security.protocol": login === undefined ? "SSL" : "SASL_SSL",
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": ca,
    ...(certificate === undefined ? {} : { "ssl.keystore.type": "PEM", "ssl.keystore.location": certificate }),
    ...(login === undefined ? {} : { "sasl.mechanism": login.mechanism, ...saslOf(login, directory) }),
  };
  return Object.entries(properties)
    .map(([name, value]) => `${name}=${value}\n`)
    .join("");
}

function saslOf(login: NonNullable<Access["login"]>, directory: string): Readonly<Record<string, string>> {
  if ("token" in login)
    return {
      "sasl.jaas.config": `${common}.oauthbearer.OAuthBearerLoginModule required;`,
      "sasl.login.callback.handler.class": `${common}.oauthbearer.OAuthBearerLoginCallbackHandler`,
      "sasl.oauthbearer.token.endpoint.url": tokenUrl(directory),
    };
  const module = login.mechanism === "PLAIN" ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
  return { "sasl.jaas.config": `${common}.${module} required username="${login.user}" password="${login.password}";` };
}
