import { expect, onTestFinished, test } from "vitest";
import { type Attributes, NetworkError, type Session } from "../../network.ts";
import { acceptAtPort, PortNetwork } from "./port-network.ts";

const AT = { host: "localhost", port: 1 };

/** Two ends of a port, as two threads have them. */
function rig(accept: (session: Session) => Attributes = () => ({})) {
  const { port1, port2 } = new MessageChannel();
  onTestFinished(() => port1.close());
  const accepted: Session[] = [];
  acceptAtPort(port1, (session) => {
    const attributes = accept(session);
    accepted.push(session);
    return attributes;
  });
  const network = new PortNetwork(port2);
  const dial = (attributes: Attributes = {}, signal = AbortSignal.timeout(60_000)): Promise<Session> =>
    network.dial(AT, "test", { attributes, maxFrameBytes: Infinity, signal });
  return { accepted, dial, network };
}

async function textsOf({ frames }: Session): Promise<string[]> {
  const texts: string[] = [];
  for await (const frame of frames) texts.push(Buffer.from(frame).toString());
  return texts;
}

test("a session carries frames and attributes both ways, and what was sent before its end", async () => {
  const { accepted, dial } = rig(() => ({ answer: "yes" }));
  const dialled = await dial({ question: "there?" });
  const [other] = accepted;
  if (other === undefined) expect.unreachable();
  expect([dialled.attributes, other.attributes, other.service]).toEqual([{ answer: "yes" }, { question: "there?" }, "test"]);
  const sent = Buffer.from("before");
  await dialled.send([sent, Buffer.from(" and after")]);
  sent.fill(0);
  await other.send([Buffer.from("back")]);
  dialled.close();
  expect(await textsOf(other)).toEqual(["before and after"]);
  expect((await other.closed).kind).toBe("finished");
});

test("a refusal, and the reason of an end, arrive on the other side", async () => {
  const refusing = rig(() => {
    throw new NetworkError({ kind: "rejected", code: "BROKER_NOT_AVAILABLE", message: "not yet" });
  });
  await expect(refusing.dial()).rejects.toMatchObject({ reason: { code: "BROKER_NOT_AVAILABLE", message: "not yet" } });
  const { accepted, dial } = rig();
  const dialled = await dial();
  accepted[0]?.close({ code: "INVALID_REQUEST", message: "no such thing" });
  expect(await dialled.closed).toEqual({ kind: "rejected", code: "INVALID_REQUEST", message: "no such thing" });
  await expect(dialled.send([Buffer.from("late")])).rejects.toThrow("no such thing");
});

test("a sender waits for its reader", async () => {
  const { accepted, dial } = rig();
  const dialled = await dial();
  let sent = 0;
  const sending = (async () => {
    for (; sent < 5; sent++) await dialled.send([new Uint8Array(1 << 20)]);
  })();
  const frames = accepted[0]?.frames[Symbol.asyncIterator]();
  await new Promise((resolve) => setImmediate(resolve));
  expect(sent).toBe(1);
  for (let taken = 0; taken < 5; taken++) await frames?.next();
  await sending;
});

test("an aborted dial leaves no session behind, and closing the network ends the open ones", async () => {
  const { accepted, dial, network } = rig();
  await expect(dial({}, AbortSignal.abort(new Error("no longer needed")))).rejects.toMatchObject({ reason: { kind: "closed-here" } });
  const dialled = await dial();
  await network.close();
  expect([(await dialled.closed).kind, (await accepted[0]?.closed)?.kind]).toEqual(["closed-here", "finished"]);
  expect(accepted).toHaveLength(1);
});
