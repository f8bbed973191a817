import { type Logger, memoryHost, writeWhole } from "@ottla/host";
import { loadNodeConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { TestAuthority } from "../../packages/runtime/src/node/network/tls/certificates.test.kit.ts";
import { Certificates } from "../../packages/node/src/tls/certificates.ts";

const HOUR_MS = 3_600_000;
const authority = await TestAuthority.create();

/** The certificates of a node whose file has one that ends after so many days.
 * @param trusted whom the node trusts */
async function open(days: number, trusted = authority) {
  const host = memoryHost({ seed: 1 });
  const { clock, disk } = host;
  // Certificates are made in real time.
  clock.timeline.wallOffsetMs = Date.now();
  const log: string[] = [];
  const keep = (_: object, text: string): void => void log.push(text);
  const logger: Logger = { debug() {}, info: keep, warn: keep, error: keep, child: () => logger };
  const write = (text: string): Promise<void> => clock.run(writeWhole(disk, "/node.pem", new TextEncoder().encode(text)));
  const renew = async (validDays: number): Promise<void> => {
    const { cert, key } = await authority.issue({ days: validDays });
    await write(`${cert}\n${key}`);
  };
  await renew(days);
  const { config } = loadNodeConfig({ flags: { "ssl.keystore.location": "/node.pem", "ssl.truststore.certificates": trusted.cert } });
  const certificates = await clock.run(Certificates.open(config, new Map([["grpc", true]]), host, logger));
  return { clock, certificates, log, write, renew };
}

test("a renewed file is taken over, and one that cannot be used is not", async () => {
  const { clock, certificates, log, write, renew } = await open(60);
  const before = certificates.of("grpc")?.keys;
  await clock.advance(60_000);
  expect(certificates.of("grpc")?.keys).toBe(before);
  await write("-----BEGIN CERT");
  await clock.advance(60_000);
  expect(certificates.of("grpc")?.keys).toBe(before);
  expect(log).toEqual([
    expect.stringMatching(/^ssl.keystore.location=\/node.pem cannot be used: .*; the previous certificate stays in use$/),
  ]);
  await renew(90);
  await clock.advance(60_000);
  expect(certificates.of("grpc")?.keys).not.toBe(before);
  expect(log.at(-1)).toContain("Loaded a renewed certificate, which expires on");
  certificates.close();
});

test("a certificate that ends within 30 days is warned of once a day, until it is renewed", async () => {
  const { clock, certificates, log, renew } = await open(365);
  clock.timeline.wallOffsetMs += 334 * 24 * HOUR_MS;
  await clock.advance(60_000);
  expect(log).toEqual([]);
  const later = async (hours: number): Promise<void> => {
    clock.timeline.wallOffsetMs += hours * HOUR_MS;
    await clock.advance(60_000);
  };
  for (const hours of [25, 1, 25, 1]) await later(hours);
  expect(log).toHaveLength(2);
  expect(log[0]).toMatch(/^The certificate of the listener grpc expires on \d{4}-\d\d-\d\d; renew its file \(no restart is needed\)$/);
  await renew(730);
  for (const hours of [0, 50]) await later(hours);
  expect(log).toHaveLength(3);
  certificates.close();
});

test("a certificate that is valid for a week is neither warned of nor reported to the verdict before its last quarter", async () => {
  const { clock, certificates, log } = await open(6);
  const after = async (days: number): Promise<[number, number | null]> => {
    clock.timeline.wallOffsetMs += days * 24 * HOUR_MS;
    await clock.advance(60_000);
    return [log.length, certificates.earliestExpiryMs];
  };
  expect(await after(4)).toEqual([0, null]);
  expect(await after(1)).toEqual([1, certificates.of("grpc")?.certificate.endsMs]);
  certificates.close();
});

test("a certificate that clients will refuse is warned of, and again when it is renewed so", async () => {
  const { clock, certificates, log, renew } = await open(60, await TestAuthority.create("CN=Root"));
  certificates.checkAdvertisedHosts([
    { listener: "grpc", host: "localhost" },
    { listener: "grpc", host: "kafka-1.example" },
  ]);
  const warnings = [
    "The certificate CN=test (grpc) is signed by CN=Test authority, which is not trusted here (ssl.truststore.location): peers that also do not trust it will refuse the connection. If it is an intermediate CA under a trusted CA, append its certificate to this node's certificate file",
    "The certificate CN=test is not valid for kafka-1.example, the advertised host of this node (grpc): peers will refuse the connection. Renew the certificate with this name, or advertise a name that it contains",
  ];
  expect(log).toEqual(warnings);
  await renew(90);
  await clock.advance(60_000);
  expect(log.slice(3)).toEqual(warnings);
  certificates.close();
});

test("a clock that is behind the certificate is worth a warning", async () => {
  const { clock, certificates, log } = await open(60);
  clock.timeline.wallOffsetMs -= 25 * HOUR_MS;
  certificates.checkAdvertisedHosts([{ listener: "grpc", host: "localhost" }]);
  expect(log).toEqual([
    expect.stringMatching(/^The certificate CN=test becomes valid only in \d+ minutes: correct the clock of this machine, or wait$/),
  ]);
  certificates.close();
});
