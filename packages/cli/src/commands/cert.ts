import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { Command } from "commander";
import type { CertificateDirectory } from "../certificates/directory.ts";
import type { IssuedCertificate } from "@ottla/certificates";
import { isValidFor, certificateName, parseBroker, parseClient, parseNode } from "../certificates/subject.ts";
import { UsageError } from "../exit-codes.ts";
import type { CommandContext } from "../invocation.ts";
import { collectRepeated, parseWholeNumber } from "../option-values.ts";
import { printItems } from "../output/show.ts";

const MAX_DAYS = 3650;

interface Options {
  readonly dir: string;
  readonly json: boolean;
}

/** A certificate, and what the command has done with it. */
type Outcome = IssuedCertificate & {
  /** `cert list` changes nothing: it gives "revoked" for a revoked certificate, and null for the others. */
  readonly done: "created" | "renewed" | "kept" | "revoked" | null;
  /** The path of the certificate. Only `cert revoke` sets it, because it also accepts files outside the folder. */
  readonly file?: string;
};

export function certCommand(context: CommandContext): Command {
  const command = new Command("cert");
  for (const make of [createCommand, renewCommand, revokeCommand, listCommand])
    command.addCommand(
      make(context)
        .option("--dir <path>", "the folder of the cluster's certificates", "./certificates")
        .option("--json", "print JSON, for programs", false),
    );
  return command;
}

function createCommand(context: CommandContext): Command {
  return new Command("create")
    .description("create a certificate authority the first time, then a certificate for each node and client that has none yet")
    .option(
      "--node <id=host,…>",
      "a node, and the names and addresses at which others reach it, may be repeated; default: node 1 on this machine",
      collectRepeated,
      [],
    )
    .option(
      "--broker <id=host,…>",
      "the same for a node with process.roles=broker, which then cannot impersonate a controller",
      collectRepeated,
      [],
    )
    .option("--client <name>", "a client that authenticates with a certificate, may be repeated", collectRepeated, [])
    .option("--days <number>", "how long the certificates are valid", "365")
    .addHelpText(
      "after",
      "\nThree nodes and one client:\n  ottla cert create --node 1=ottla-1.example --node 2=ottla-2.example --node 3=ottla-3.example --client billing",
    )
    .action(async (options: Options & { node: string[]; broker: string[]; client: string[]; days: string }) => {
      const asked = [
        ...options.node.map((node) => parseNode(node)),
        ...options.broker.map(parseBroker),
        ...options.client.map(parseClient),
      ];
      const days = parseDays(options.days);
      const directory = await open(options);
      const existing = await directory.listIssued();
      const outcomes: Outcome[] = [];
      // A subject is the node or client that a certificate is for. An existing certificate is kept if it covers the requested hosts and
      // role.
      for (const subject of asked.length === 0 ? [parseNode("1")] : asked) {
        const before = existing.find((one) => certificateName(one.subject) === certificateName(subject));
        if (before === undefined || before.isRevoked) outcomes.push({ ...(await directory.issue(subject, days)), done: "created" });
        else if (isValidFor(before.subject, subject)) outcomes.push({ ...before, done: "kept" });
        else
          throw new UsageError(
            `${directory.fileOf(subject)} exists and is for other hosts or another role; to replace it, delete it first`,
          );
      }
      await report(outcomes, directory, options, context);
      if (options.json) return;
      const { nextSteps } = await import("../certificates/next-steps.ts");
      await context.terminal.write(nextSteps(directory, outcomes));
    });
}

function renewCommand(context: CommandContext): Command {
  return new Command("renew")
    .description("replace certificates by new ones with new keys, for the same nodes and clients; running nodes reload them")
    .argument("[names...]", "such as node-1 or client-billing; default: all that are not revoked")
    .option("--days <number>", "how long the certificates are valid", "365")
    .action(async (names: string[], options: Options & { days: string }) => {
      const days = parseDays(options.days);
      const directory = await open(options);
      const existing = await directory.listIssued();
      const known = existing.map(({ subject }) => certificateName(subject));
      const unknown = names.find((name) => !known.includes(name));
      if (unknown !== undefined || known.length === 0)
        throw new UsageError(
          `There is no certificate ${unknown ?? ""} in ${directory.path}; it has ${known.join(", ") || "none"} (--dir names another folder)`,
        );
      const outcomes: Outcome[] = [];
      for (const { subject, isRevoked } of existing)
        if (names.length === 0 ? !isRevoked : names.includes(certificateName(subject)))
          outcomes.push({ ...(await directory.issue(subject, days)), done: "renewed" });
      await report(outcomes, directory, options, context);
    });
}

function revokeCommand(context: CommandContext): Command {
  return new Command("revoke")
    .description("revoke certificates whose keys may be compromised: adds them to crl.pem (ssl.crl.location)")
    .argument("<files...>", "the certificates, or names such as node-1 or client-billing")
    .addHelpText(
      "after",
      "\nCopy crl.pem to every node afterwards. The same node or client gets a new certificate with:\n  ottla cert renew client-billing",
    )
    .action(async (files: string[], options: Options) => {
      const directory = await open(options);
      const existing = await directory.listIssued();
      const fileOf = (file: string): string => {
        const named = existing.find(({ subject }) => certificateName(subject) === file);
        if (named === undefined && !existsSync(file))
          throw new UsageError(
            `There is neither a file ${file} nor a certificate of this name in ${directory.path} (--dir names another folder)`,
          );
        return named === undefined ? file : directory.fileOf(named.subject);
      };
      const outcomes: Outcome[] = [];
      for (const file of files.map(fileOf)) outcomes.push({ ...(await directory.revoke(file)), done: "revoked", file });
      await report(outcomes, directory, options, context);
      if (!options.json)
        context.terminal.error(
          `Copy ${directory.revocationsFile} to every node, replacing the file that ssl.crl.location names: nodes reload it within half a minute\n`,
        );
    });
}

function listCommand(context: CommandContext): Command {
  return new Command("list").description("the certificates in the folder, and when they expire").action(async (options: Options) => {
    const directory = await open(options);
    const outcomes = (await directory.listIssued()).map((one): Outcome => ({ ...one, done: one.isRevoked ? "revoked" : null }));
    await report(outcomes, directory, options, context);
  });
}

function parseDays(text: string): number {
  return parseWholeNumber("--days", text, 1, MAX_DAYS);
}

// The import is dynamic because the certificate library is slow to load, and other commands do not need it.
async function open({ dir }: Options): Promise<CertificateDirectory> {
  const { CertificateDirectory } = await import("../certificates/directory.ts");
  return new CertificateDirectory(resolve(dir));
}

function report(outcomes: readonly Outcome[], directory: CertificateDirectory, { json }: Options, context: CommandContext): Promise<void> {
  const rows = outcomes.map(({ subject, endsAt, done, file = directory.fileOf(subject) }) => ({
    file,
    ...subject,
    endsAt: endsAt.toISOString(),
    ...(done === null ? {} : { done }),
  }));
  return printItems(context.terminal, json, rows, {
    emptyMessage: `No certificates in ${directory.path}; create them with: ottla cert create`,
    columns: [{ title: "FILE" }, { title: "FOR" }, { title: "EXPIRES" }, { title: "" }],
    row: (one) => [one.file, one.kind === "node" ? one.hosts.join(", ") : one.name, one.endsAt.slice(0, 10), one.done ?? ""],
  });
}
