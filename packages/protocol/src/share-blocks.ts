/**
 * The controllers store the delivery state of a share group's unfinished records (KIP-932) in blocks of this many offsets. The stored
 * metadata depends on this value, so it must never change.
 */
export const OFFSETS_PER_SHARE_BLOCK = 1024;

/**
 * The delivery time that marks a stored run as part of a leader's backlog, which it keeps as ranges and not as single records. It has long
 * passed, so earlier releases restore such a run as ordinary records.
 */
export const SHARE_BACKLOG_MARK_MS = 1;
