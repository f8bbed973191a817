import { getEventListeners, setMaxListeners } from "node:events";
import { memoryHost, NetworkError, type Reason, silentLogger } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Timeouts } from "../../timeouts.ts";
import { MemberConnections } from "./member-connections.ts";

/** A broker with one member, whose heartbeats come through the connections that the test makes.
 * @param isHeard whether the controllers hear the member through other brokers */
function rig(isHeard: () => boolean = () => false) {
  const { clock } = memoryHost();
  const asked: { readonly atMs: number; readonly value: unknown }[] = [];
  const command = (_: string, value: unknown): Promise<never> => {
    asked.push({ atMs: clock.monotonicMs(), value });
    return Promise.resolve({ ended: !isHeard() } as never);
  };
  const components = { clock, timeouts: new Timeouts(clock), logger: silentLogger, controllerLink: { command } };
  const connections = new MemberConnections();
  const call: pb.ConsumerHeartbeatCall = {
    group: "g",
    memberId: "m",
    memberEpoch: 1,
    instanceId: undefined,
    rack: "",
    rebalanceTimeoutMs: 0,
    waitMs: 500,
    subscription: undefined,
    held: undefined,
    sameTopics: false,
    samePattern: false,
    sameAssignor: false,
    takesOver: false,
    disconnectTimeoutMs: 1_000,
    transactionalId: "t",
    tasks: undefined,
  };
  return {
    asked,
    pass: (ms: number) => clock.advance(ms),
    connect() {
      const connection = new AbortController();
      setMaxListeners(0, connection.signal); // as the broker does for the signal of a real connection
      return {
        listeners: () => getEventListeners(connection.signal, "abort").length,
        beat: (o: Partial<pb.ConsumerHeartbeatCall> = {}) => connections.recordHeartbeat(components, connection, { ...call, ...o }),
        end: (kind: Reason["kind"], code?: string) =>
          connection.abort(new NetworkError({ kind, ...(code !== undefined && { code }), message: "the connection has ended" })),
      };
    },
  };
}

test("the session of a member whose process has died is ended after its disconnectTimeoutMs", async () => {
  const { asked, pass, connect } = rig();
  const connection = connect();
  connection.beat();
  await pass(2_000);
  connection.end("reset");
  await pass(900);
  expect(asked).toEqual([]);
  await pass(3_000);
  expect(asked.map(({ value }) => value)).toEqual([{ group: "g", memberId: "m", silentMs: 1_000, transactionalId: "t" }]);
});

test("the session is not ended if the member leaves, closes its connection, pauses, comes back, or did not ask for that", async () => {
  const { asked, pass, connect } = rig();
  const [left, closed, paused, back, silent] = [connect(), connect(), connect(), connect(), connect()];
  left.beat();
  left.beat({ memberEpoch: -1 });
  left.end("reset");
  closed.beat();
  closed.end("finished");
  paused.beat();
  paused.end("reset", "ETIMEDOUT");
  back.beat();
  back.end("reset");
  connect().beat();
  silent.beat({ memberId: "other", disconnectTimeoutMs: 0 });
  silent.end("reset");
  await pass(10_000);
  expect(asked).toEqual([]);
});

test("while the controllers refuse to end the session they are asked again, at most three times", async () => {
  const { asked, pass, connect } = rig(() => true);
  const connection = connect();
  connection.beat();
  connection.end("reset");
  await pass(20_000);
  expect(asked).toHaveLength(3);
});

test("a connection that stays open does not accumulate the members that have left through another broker", async () => {
  const { asked, connect, pass } = rig();
  const connection = connect();
  for (let minute = 0; minute < 600; minute++) {
    connection.beat();
    connection.beat({ memberId: `short-lived-${minute}` });
    await pass(60_000);
  }
  expect(connection.listeners()).toBeLessThan(25);
  connection.end("reset");
  await pass(2_000);
  expect(asked.map(({ value }) => value)).toContainEqual(expect.objectContaining({ memberId: "m" }));
});
