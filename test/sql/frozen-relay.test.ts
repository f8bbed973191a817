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
    // The relays elect their leader through a consumer group. This idle member keeps the group's only partition, so each relay has to take
    // over without being elected. Otherwise the loss of that partition could stop the frozen relay.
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
    // After an idle hour, a producer checks its producer id before its next transaction, so that transaction succeeds.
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
