import { delay, linkProfiles, memoryHost, type Network, type Session } from "@ottla/host";
import { expect, test } from "vitest";
import { createAskBroker } from "./ask-broker.ts";

/** Asks a broker behind a slow link, and tolerates half a second of silence. */
async function ask(requestBytes: number, serve: (session: Session) => Promise<void>): Promise<Uint8Array> {
  const here = memoryHost({ hostName: "here" });
  const there = memoryHost({ beside: here, hostName: "there" });
  const fault = { delayMs: linkProfiles.vpn.roundTripMs / 2, bytesPerSecond: linkProfiles.edge.bytesPerSecond };
  for (const { network } of [here, there]) network.setFault(fault);
  const service = { name: "test", accept: (session: Session) => (void serve(session), {}) };
  const address = { host: "there", port: 9095 };
  await here.clock.run(there.network.listen(address, [service], { maxFrameBytes: 8 << 20, maxSessions: 1 }));
  const network: Pick<Network, "dial"> = { dial: (_, name, options) => here.network.dial(address, name, options) };
  return here.clock.run(createAskBroker(here.clock, () => network)(2, "test", [new Uint8Array(requestBytes)], undefined, 500));
}

test("a request to another broker may take longer than its limit while its bytes move", async () => {
  const answer = await ask(1 << 20, async (session) => {
    for await (const _ of session.frames) await session.send([new Uint8Array(1 << 20)]);
  });
  expect(answer.length).toBe(1 << 20);
});

test("a frequent service gets its requests over one session, and over a new one once that has ended", async () => {
  const { clock, network } = memoryHost();
  const sessions: Session[] = [];
  const echo = async (session: Session): Promise<void> => {
    sessions.push(session);
    for await (const frame of session.frames) await session.send([frame]);
  };
  const service = { name: "test", accept: (session: Session) => (void echo(session), {}) };
  const { address } = await clock.run(network.listen({ host: "localhost", port: 9095 }, [service], { maxFrameBytes: 100, maxSessions: 9 }));
  const askBroker = createAskBroker(clock, () => ({ dial: (_, name, options) => network.dial(address, name, options) }), ["test"]);
  const echoed = async (byte: number): Promise<number | undefined> => (await askBroker(2, "test", [Uint8Array.of(byte)]))[0];

  expect([await clock.run(echoed(1)), await clock.run(echoed(2))]).toEqual([1, 2]);
  expect(sessions).toHaveLength(1);
  expect(await clock.run(Promise.all([echoed(3), echoed(4)]))).toEqual([3, 4]);
  for (const session of sessions) session.close();
  await clock.run(delay(clock, 100));
  expect(await clock.run(echoed(5))).toBe(5);
});

test("a request to a broker that stays silent fails", async () => {
  await expect(ask(10, async () => {})).rejects.toThrow("Broker 2 has not answered");
});
