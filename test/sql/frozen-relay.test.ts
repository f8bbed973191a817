import { createOutbox } from "@ottla/sql";
import { Gate } from "@ottla/testbed";
import { expect, test } from "vitest";
import { freezable } from "../cluster/freezable.test.kit.ts";
import { usePGlite, world } from "./sql.test.kit.ts";

usePGlite();

test(
  "a relay that is frozen after a poll until its transactional id has expired does not repeat the rows of its successor",
  { tags: "slow" },
  async () => {
    await using w = await world(1, { "transactional.id.expiration.ms": 60_000, "offsets.retention.check.interval.ms": 1_000 });
    const gate = new Gate();
    let hasClaimed = false;
    let hasFrozen = false;
    let respond = (): void => {};
    const freezing = w.hooked(async (commit, statements) => {
      const result = await commit();
      hasClaimed ||= statements.some((sql) => sql.includes("set claim"));
      const isPoll = hasClaimed && statements[0]?.includes("as blocked") === true;
      if (!isPoll || hasFrozen) return result;
      hasFrozen = true;
      gate.hold();
      await new Promise<void>((resolve) => (respond = resolve));
      return result;
    });
    const outbox = createOutbox(w.ottla, w.database);
    const send = (value: string) => w.database.transaction((tx) => outbox.send(tx, "orders", { value }));
    const relayFor = (ms: number): Promise<void> => {
      const stop = new AbortController();
      w.clock.after(ms, () => stop.abort());
      return w.run(outbox.run({ signal: stop.signal }));
    };
    await relayFor(1_000);
    // An idle member wins the election, so the relays take over without it. Otherwise the frozen relay may be stopped by losing its partition.
    const name = `ottla-outbox-${String(await w.column("select name from ottla_relay"))}`;
    const idle = w.ottla.consumer({ group: name, topics: [name], autoCommit: false });
    void idle.run({ eachRecord() {} });
    await w.run(idle.assignment());
    const stop = new AbortController();
    const frozen = createOutbox(w.client(freezable(w.machine("frozen"), gate)), freezing).run({ signal: stop.signal });
    await send("a");
    await w.clock.runUntil(() => !gate.isOpen);

    await relayFor(120_000);
    expect(await w.values()).toEqual(["a"]);
    // After an hour, a producer checks its id before the next transaction, which then succeeds.
    await w.clock.advance(3_600_000);
    expect(await w.run(w.ottla.admin().listTransactions())).toEqual([]);

    await send("b");
    respond();
    await w.clock.advance(1);
    gate.open();
    await w.clock.advance(10_000);
    await w.run(idle.close());
    w.clock.after(30_000, () => stop.abort());
    await w.run(frozen);
    expect(await w.values()).toEqual(["a", "b"]);
  },
);
