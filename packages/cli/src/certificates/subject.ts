import { hostname } from "node:os";
import { isIP } from "node:net";
import type { NodeSubject, Subject } from "@ottla/certificates";
import { UsageError } from "../exit-codes.ts";

/** Every certificate of a node names these hosts too: for commands on its own machine, and for ports that a container publishes there. */
const LOOPBACK = ["localhost", "127.0.0.1", "::1"];
const MAX_NODE_ID = 2 ** 31 - 1;

/** Parses `1=ottla-1.example,10.0.0.1`, or `1` for a node on this machine.
 * @throws UsageError naming what is wrong and an example */
export function parseNode(text: string, option = "--node"): NodeSubject {
  const [, digits, list] = /^(\d{1,10})(?:=(.+))?$/.exec(text) ?? [];
  if (digits === undefined || Number(digits) > MAX_NODE_ID)
    throw new UsageError(`${option} is "${text}"; it takes the id of a node and its host names, such as 1=ottla-1.example,10.0.0.1`);
  const hosts = list === undefined ? [canonical(hostname())] : list.split(",").map((host) => canonical(host.trim()));
  const wrong = hosts.find((host) => !isHost(host));
  if (wrong !== undefined) throw new UsageError(`${option} is "${text}"; "${wrong}" is neither a host name nor an address`);
  return { kind: "node", id: Number(digits), hosts: [...new Set([...LOOPBACK, ...hosts])] };
}

/** Parses the same as {@link parseNode}, for a node that is only a broker. */
export function parseBroker(text: string): NodeSubject {
  return { ...parseNode(text, "--broker"), role: "broker" };
}

/** @throws UsageError for an invalid client name, listing the allowed characters */
export function parseClient(name: string): Subject {
  if (!/^[\w@][\w@.-]{0,63}$/.test(name))
    throw new UsageError(`--client is "${name}"; it takes a name of up to 64 letters, digits and the signs . _ - @`);
  return { kind: "client", name };
}

/** The name of the certificate and, with `.pem`, of its file. */
export function certificateName(subject: Subject): string {
  return subject.kind === "node" ? `node-${subject.id}` : `client-${subject.name}`;
}

/** Whether the certificate of `subject` is also valid for `asked`, a subject of the same name that may have other hosts. */
export function isValidFor(subject: Subject, asked: Subject): boolean {
  if (asked.kind === "client") return true;
  return subject.kind === "node" && subject.role === asked.role && asked.hosts.every((host) => subject.hosts.includes(host));
}

/** Normalizes a host to the form that is read back from a certificate: lower case, and IPv6 addresses shortened. */
function canonical(host: string): string {
  return isIP(host) === 6 ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host.toLowerCase();
}

/** Whether the text is an IP address or a DNS name. The name may begin with the wildcard `*.`, and its labels may contain underscores. */
function isHost(text: string): boolean {
  return isIP(text) !== 0 || (text.length <= 253 && /^(\*\.)?[a-z\d_]([a-z\d_-]{0,62})(\.[a-z\d_][a-z\d_-]{0,62})*$/i.test(text));
}
