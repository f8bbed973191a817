// A node cannot tell that its data directory was restored from a backup, so a counter that only adds 1 would hand out the same values a
// second time. Clients that outlived the lost history would then mistake the new one for it. The wall clock is the one thing that a restore
// does not turn back, so these counters skip ahead to it. A clock that is wrong costs only this protection: the counters still rise.

const START_MS = 1_735_689_600_000; // 2025-01-01

/** Leader epochs are int32, which lasts until 2058 at this rate. */
const MS_PER_LEADER_EPOCH = 500;
/** A clock beyond this is ignored, so that enough epochs remain for elections. */
const MAX_CLOCK_EPOCH = 2 ** 31 - 2 ** 24;

/** Brokers take producer ids in blocks of this size. */
const PRODUCER_IDS_PER_MS = 1_000;
const MAX_CLOCK_PRODUCER_ID = 2 ** 52;

/** Schema ids are int32, which lasts until 2088 at one a second. */
const MAX_CLOCK_SCHEMA_ID = 2_000_000_000;
/** For ids that are ahead of the clock, as after many registrations in a short time. */
const MIN_SKIPPED_SCHEMA_IDS = 100_000;
/** Ids that are further ahead, as imported ones may be, follow the clock at a distance of whole laps, which need not be stored. */
const MAX_SCHEMA_ID_LEAD = 2 * MIN_SKIPPED_SCHEMA_IDS;
const SCHEMA_IDS_PER_LAP = 2 ** 25;

/**
 * The first leader epoch from `lowest` on that no lost history can have used. Clients find the offset at which the histories diverge by it
 * (KIP-320).
 */
export function unusedLeaderEpoch(lowest: number, wallMs: number): number {
  const byClock = Math.floor((wallMs - START_MS) / MS_PER_LEADER_EPOCH);
  return byClock > lowest && byClock <= MAX_CLOCK_EPOCH ? byClock : lowest;
}

/**
 * The first producer id from `lowest` on that no lost history can have used. If two producers shared an id, the batches of one would be
 * dropped as duplicates.
 */
export function unusedProducerId(lowest: number, wallMs: number): number {
  const byClock = Math.floor(wallMs - START_MS) * PRODUCER_IDS_PER_MS;
  return byClock > lowest && byClock <= MAX_CLOCK_PRODUCER_ID ? byClock : lowest;
}

/** The first schema id from `lowest` on that no lost history can have given. A record with a repeated id would be misread. */
export function unusedSchemaId(lowest: number, wallMs: number): number {
  const byClock = Math.floor((wallMs - START_MS) / 1000);
  const laps = Math.max(0, Math.ceil((lowest - byClock - MAX_SCHEMA_ID_LEAD) / SCHEMA_IDS_PER_LAP));
  const id = byClock + laps * SCHEMA_IDS_PER_LAP;
  return byClock > 0 && id > lowest && id <= MAX_CLOCK_SCHEMA_ID ? id : lowest;
}

/** The last schema id that the lost history of a recovered controller can have given. */
export function lastLostSchemaId(lastId: number, wallMs: number): number {
  return Math.min(unusedSchemaId(lastId + MIN_SKIPPED_SCHEMA_IDS, wallMs), 2 ** 31 - 1);
}

/** Elections among in-sync replicas may have taken the source of a backup past the clock, and its clock may have been ahead of ours. */
const SKIPPED_LEADER_EPOCHS = 1_000;
const SKIPPED_PRODUCER_IDS = 100_000_000;

/** A leader epoch above all that the source of a restore point can have used, also after that point. */
export function leaderEpochAfterRestore(epoch: number, wallMs: number): number {
  return unusedLeaderEpoch(epoch, wallMs) + SKIPPED_LEADER_EPOCHS;
}

/** A producer id above all that the source of a restore point can have given, also after that point. */
export function producerIdAfterRestore(nextId: number, wallMs: number): number {
  return unusedProducerId(nextId, wallMs) + SKIPPED_PRODUCER_IDS;
}
