import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { Driver } from "../../rig/driver.ts";
import { platformatic as installed, whyNot } from "../../rig/tools.ts";
import type { Access, SecuredClient } from "../client.ts";
import { driven } from "./driven.ts";

const script = fileURLToPath(new URL("../drivers/platformatic.mjs", import.meta.url));

export const platformatic: SecuredClient = {
  name: "@platformatic/kafka",
  listener: "kafka",
  whyNot: whyNot.platformatic,
  open: () => driven(new Driver([process.execPath, script], installed.directory), settingsOf),
  missing: { passwords: "it has no such call" },
};

function settingsOf({ bootstrap, ca, certificate, login }: Access): object {
  const read = (file: string): string => readFileSync(file, "utf8");
  return {
    bootstrapBrokers: [bootstrap],
    tls: { ca: read(ca), ...(certificate === undefined ? {} : { cert: read(certificate), key: read(certificate) }) },
    ...(login === undefined ? {} : { sasl: saslOf(login) }),
  };
}

function saslOf(login: NonNullable<Access["login"]>): object {
  if ("token" in login) return login;
  return { mechanism: login.mechanism, username: login.user, password: login.password };
}
