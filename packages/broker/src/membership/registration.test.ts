import { memoryHost, silentLogger } from "@ottla/host";
import { pb, ProtocolError } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Registration } from "./registration.ts";

test("a broker that the controllers of an old cluster refuse says how to upgrade that cluster", async () => {
  const fatal = Promise.withResolvers<Error>();
  const registration = new Registration({
    clock: memoryHost().clock,
    logger: silentLogger,
    sessionTimeoutMs: 9000,
    registration: () => pb.RegisterCommand.create({}),
    ask: () => Promise.reject(new ProtocolError("UNSUPPORTED_VERSION", "the cluster runs metadata.version 9")),
    onRegistered: () => {},
    onFatal: fatal.resolve,
  });
  registration.begin();
  expect((await fatal.promise).message).toMatch(/metadata.version 9.* stop all nodes and start them on this version$/);
});
