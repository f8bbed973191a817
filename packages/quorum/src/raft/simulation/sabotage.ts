/** Ways in which the simulation can violate the contract between Raft and its caller. The checks must notice each of them. */
export const SABOTAGES = [
  // Votes and acknowledgements are sent before the writes that they promise are on disk.
  "send-before-persist",
  "forget-vote-on-restart",
  "forget-term-on-restart",
  // Raft is told that a write is on disk although it was not synced.
  "persisted-before-synced",
  // A restart loses the last entry of the log, although it was synced.
  "lose-synced-tail-on-restart",
] as const;
export type Sabotage = (typeof SABOTAGES)[number];
