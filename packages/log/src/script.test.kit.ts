import { readBatchHeader } from "@ottla/protocol";
import { expect } from "vitest";
import type { LogDirectory } from "./directory/log-directory.ts";
import type { Log } from "./log/log.ts";
import { batchOf, contentOf, type Rig, settings } from "./rig.test.kit.ts";

interface ModelBatch {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly epoch: number;
  readonly bytes: string;
}

/** The expected content of a log, as a plain list. */
export class Model {
  batches: ModelBatch[] = [];
  /** Everything below this offset was confirmed as durable and must survive. */
  durable = 0;
  /** The start offsets of the last confirmed and the last requested deletion. The log may start anywhere between them. */
  startConfirmed = 0;
  startRequested = 0;
  epochConfirmed: { epoch: number; startOffset: number } | null = null;

  get end(): number {
    return this.batches.at(-1)?.nextOffset ?? this.startRequested;
  }

  /** Call before a truncation: batches that end after `offset` may now be lost or kept. */
  mayLoseFrom(offset: number): void {
    const kept = this.batches.filter((batch) => batch.nextOffset <= offset).at(-1)?.nextOffset ?? this.startConfirmed;
    this.durable = Math.min(this.durable, kept);
    if (this.epochConfirmed !== null && this.epochConfirmed.startOffset >= offset) this.epochConfirmed = null;
  }

  cut(offset: number): void {
    this.batches = this.batches.filter((batch) => batch.nextOffset <= offset);
  }
}

export interface Stage {
  readonly rig: Rig;
  readonly model: Model;
  directory: LogDirectory;
  log: Log;
}

export function append(stage: Stage, label: string, count: number, epoch: number, timestamp?: number): void {
  const batch = batchOf(label, count, timestamp === undefined ? { valueBytes: 40 } : { timestamp, valueBytes: 40 });
  const { baseOffset, lastOffset } = stage.log.append(batch, epoch);
  stage.model.batches.push({ baseOffset, nextOffset: lastOffset + 1, epoch, bytes: Buffer.from(batch).toString("latin1") });
}

export async function durable(stage: Stage): Promise<void> {
  await stage.rig.run(stage.log.flush());
  stage.model.durable = Math.max(stage.model.durable, stage.log.endOffset);
}

export async function truncateTo(stage: Stage, offset: number): Promise<void> {
  stage.model.mayLoseFrom(offset);
  await stage.rig.run(stage.log.truncateTo(offset));
  stage.model.cut(offset);
  expect(stage.log.endOffset).toBe(stage.model.end);
}

export async function deleteTo(stage: Stage, offset: number): Promise<void> {
  stage.model.startRequested = offset;
  await stage.rig.run(stage.log.deleteRecordsTo(offset));
  stage.model.startConfirmed = offset;
}

export async function resetTo(stage: Stage, offset: number): Promise<void> {
  stage.model.mayLoseFrom(0);
  stage.model.startRequested = offset;
  await stage.rig.run(stage.log.resetTo(offset));
  Object.assign(stage.model, { batches: [], startConfirmed: offset, durable: offset, epochConfirmed: null });
}

export async function beginEpoch(stage: Stage, epoch: number): Promise<void> {
  const startOffset = stage.log.endOffset;
  await stage.rig.run(stage.log.recordEpochStart(epoch));
  stage.model.epochConfirmed = { epoch, startOffset };
}

/** Settings with segments of a few batches, so that the changes happen at all kinds of positions. */
export const tight = { ...settings, segmentBytes: 700, indexIntervalBytes: 150 };

export async function openStage(rig: Rig, model: Model): Promise<Stage> {
  const directory = await rig.open();
  return { rig, model, directory, log: await rig.openLog(directory, "t-0", tight) };
}

/** Checks the invariants S2, S3, P12, P13 and P18 (docs/internals/invariants.md) for a recovered log against the model. */
export async function expectRecovered({ rig, model, log }: Stage): Promise<void> {
  expect(log.damagedRanges, "damage where nothing was damaged").toEqual([]);
  expect(log.recovery.damaged).toBe(false);
  expect(log.endOffset, "what was durable is there").toBeGreaterThanOrEqual(Math.max(model.durable, model.startConfirmed));
  expect(log.startOffset, "the start never falls").toBeGreaterThanOrEqual(model.startConfirmed);
  expect(log.startOffset).toBeLessThanOrEqual(Math.max(model.startRequested, model.startConfirmed));
  const content = await contentOf(rig, log);
  const expected = model.batches.filter((batch) => batch.nextOffset > log.startOffset && batch.nextOffset <= log.endOffset);
  expect(content).toEqual(expected.map((batch) => [batch.baseOffset, batch.bytes]));
  if (content.length > 0) expect(expected.at(-1)?.nextOffset, "it ends at the end of a batch").toBe(log.endOffset);
  for (const [offset, bytes] of content)
    expect(log.epochAt(Math.max(offset, log.startOffset))).toBe(readBatchHeader(Buffer.from(bytes, "latin1")).leaderEpoch);
  const epoch = model.epochConfirmed;
  if (epoch !== null && epoch.startOffset >= log.startOffset) expect(log.epochStart(epoch.epoch)).toBe(epoch.startOffset);
}

/** Performs every kind of change on a log in a fixed order, and records it in the model. */
export async function play(rig: Rig, model: Model): Promise<void> {
  let stage = await openStage(rig, model);
  append(stage, "a", 2, 0);
  await durable(stage);
  append(stage, "b", 3, 0);
  append(stage, "c", 1, 0);
  await durable(stage);
  await beginEpoch(stage, 2);
  for (let at = 0; at < 8; at++) append(stage, `d${at}`, 2, 2);
  await durable(stage);
  await truncateTo(stage, 15);
  append(stage, "e", 2, 3);
  await durable(stage);
  await deleteTo(stage, 4);
  await truncateTo(stage, 9);
  for (let at = 0; at < 6; at++) append(stage, `f${at}`, 3, 4);
  await durable(stage);
  await rig.run(stage.log.roll());
  append(stage, "g", 1, 4);
  await rig.run(stage.log.checkpoint());
  await rig.run(stage.directory.close({ brokerEpoch: 1 }));
  model.durable = stage.log.durableOffset;
  if (!rig.host.crashed) model.cut(stage.log.endOffset);

  stage = await openStage(rig, model);
  await expectRecovered(stage);
  append(stage, "h", 2, 5, 5_000);
  await durable(stage);
  await deleteTo(stage, 12);
  stage.log.configure({ ...tight, retentionBytes: 900 });
  model.startRequested = stage.log.endOffset;
  await rig.run(stage.log.applyRetention(10_000, stage.log.endOffset));
  model.startConfirmed = stage.log.startOffset;
  append(stage, "i", 2, 5);
  await durable(stage);
  await resetTo(stage, stage.log.endOffset + 7);
  for (let at = 0; at < 5; at++) append(stage, `j${at}`, 2, 6);
  await durable(stage);
  await resetTo(stage, stage.log.endOffset - 3);
  append(stage, "k", 2, 7);
  await durable(stage);
  await rig.run(stage.directory.close());
}
