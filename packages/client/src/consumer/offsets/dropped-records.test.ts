import { silentLogger } from "@ottla/runtime";
import { describe, expect, test, vi } from "vitest";
import type { OffsetTransaction } from "../../producer/transactions/coordinator.ts";
import { transactionClock } from "../../producer/transactions/transaction-clock.ts";
import { DroppedRecords } from "./dropped-records.ts";
import { NO_OFFSETS } from "./offsets.ts";
import type { Partition } from "../partitions/partition.ts";

/** A partition whose first record has just been processed. */
const read = (label: string) =>
  ({
    label,
    offsets: { ...NO_OFFSETS, lastDelivered: 0 },
    processing: { isActive: false },
    lastFinishedAt: transactionClock.now,
  }) as Partition;
const beginAndSend = () => ({ beganAt: ++transactionClock.now, firstSentAt: ++transactionClock.now }) as OffsetTransaction;

describe.each([0, 1_000, 1_001, 3_000])("when a partition moves to another member, followed by %i other partitions", (count) => {
  function moves() {
    const error = vi.fn<() => void>();
    const dropped = new DroppedRecords("g", { ...silentLogger, error });
    const others = Array.from({ length: count }, (_, number) => read(`other-${number}`));
    const transaction = beginAndSend();
    for (const partition of [read("t-0"), ...others]) dropped.add([partition]);
    return { dropped, transaction, error };
  }

  test("the transaction with results from that partition fails, and the next transaction commits", () => {
    const { dropped, transaction, error } = moves();
    expect(() => dropped.check(transaction)).toThrow("Cannot commit t-0");
    dropped.check(beginAndSend());
    expect(error).not.toHaveBeenCalled();
  });

  test("that transaction fails also after an unrelated one has committed", () => {
    const { dropped, transaction } = moves();
    dropped.check(beginAndSend());
    expect(() => dropped.check(transaction)).toThrow("Cannot commit t-0");
  });

  test("that transaction fails also if it names the partition", () => {
    const { dropped, transaction } = moves();
    expect(() => dropped.check(transaction, [read("t-0")])).toThrow("Cannot commit t-0");
  });

  test("that transaction fails also after others have named a partition that stayed", () => {
    const { dropped, transaction, error } = moves();
    dropped.check(beginAndSend(), [read("kept-0")]);
    error.mockClear();
    dropped.check(beginAndSend(), [read("kept-0")]);
    expect(error).not.toHaveBeenCalled();
    expect(() => dropped.check(transaction, [read("t-0")])).toThrow("Cannot commit t-0");
  });

  test("a transaction that begins later commits, with an error in the log", () => {
    const { dropped, error } = moves();
    dropped.check(beginAndSend());
    expect(error).toHaveBeenCalledOnce();
  });
});
