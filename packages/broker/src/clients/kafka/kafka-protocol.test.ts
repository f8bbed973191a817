import { kafka } from "@ottla/protocol";
import { Secret } from "@ottla/settings";
import { expect, test } from "vitest";
import { type BrokerRig, startBroker } from "../../broker.test.kit.ts";
import { recordingLogger, requestFrame, Wire, withSize } from "./wire.test.kit.ts";

const { heartbeat, metadata, pushTelemetry } = kafka.apis;

/** Sends only the header of a request, on a new connection of the client "billing". */
async function sendHeader(rig: BrokerRig, api: kafka.Api, version: number): Promise<void> {
  // ApiVersions 0 has no body. The last byte is the empty list of tagged fields that a flexible header ends with.
  const frame = Buffer.concat([requestFrame(kafka.apis.apiVersions, 0, {}, 1, "billing"), Buffer.of(0)]);
  frame.writeInt16BE(api.key, 0);
  frame.writeInt16BE(version, 2);
  const wire = await Wire.open(rig);
  await wire.send(withSize(frame));
  await wire.settled();
  expect(wire.ended).toBe(true);
}

test.each(["PLAINTEXT", "SASL_PLAINTEXT"])(
  "on a %s listener, an unsupported request is logged with its API, version and client id",
  async (name) => {
    const { logger, logged } = recordingLogger();
    const config = { listeners: [{ name, host: "localhost", port: 0 }], saslInitialUsers: new Secret("alice=pencil") };
    const rig = await startBroker({ logger, config });
    await sendHeader(rig, metadata, 99);
    await rig.host.clock.advance(1000);
    await sendHeader(rig, pushTelemetry, 0);
    expect(logged).toEqual([
      expect.stringMatching(/version 99 of Metadata is not supported; 0 to \d+ are.*client id is "billing"/),
      expect.stringMatching(/version 0 of PushTelemetry is not supported; no version is.*client id is "billing"/),
    ]);
  },
);

test("a client that keeps sending unsupported versions causes one line a second for each API", async () => {
  const { logger, logged } = recordingLogger();
  const rig = await startBroker({ logger });
  for (let version = 90; version < 100; version++) for (const api of [metadata, heartbeat]) await sendHeader(rig, api, version);
  expect(logged).toEqual([expect.stringContaining("version 90 of Metadata"), expect.stringContaining("version 90 of Heartbeat")]);
});
