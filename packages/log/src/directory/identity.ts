import { type Disk, type Logger, type Random, readWhole, removeIfExists, replaceFile } from "@ottla/host";
import { type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { FieldReader, FieldWriter } from "../format/fields.ts";
import { type FileFormat, encodeFile, decodeFile } from "../format/file-header.ts";

/** The format of the identity file. Its version is that of the whole directory: from 2 on, acknowledged records may be in the journal only. */
const identityFormat: FileFormat = { magic: "OTTLADIR", version: 2 };
const identityWithoutJournal: FileFormat = { ...identityFormat, version: 1 };
const markerFormat: FileFormat = { magic: "OTTLACLN", version: 1 };
const IDENTITY_FILE = "directory.id";
const MARKER_FILE = "clean.marker";
const UUID_BYTES = 16;

/** Whether the directory was opened successfully before. */
export function hasIdentity(disk: Disk, directory: string): Promise<boolean> {
  return disk.exists(`${directory}/${IDENTITY_FILE}`);
}

/**
 * Reads the id of the directory, or creates one. A damaged id is replaced by a new one, so that other nodes do not assume that the logs are
 * intact.
 * @throws NewerFormatError
 */
export async function readOrCreateDirectoryId(disk: Disk, directory: string, random: Random, logger: Logger): Promise<Uuid> {
  const path = `${directory}/${IDENTITY_FILE}`;
  const bytes = await readWhole(disk, path);
  const payload = bytes === null ? null : decodeFile(bytes, identityFormat, path);
  if (payload?.length === UUID_BYTES) return uuidFromBytes(payload);
  const id = random.uuid();
  if (bytes !== null)
    logger.error(
      { path },
      "The id of the log directory is damaged, so the directory gets a new id. Its logs are kept, but the controllers no longer assume that they are complete. Check this node's disk",
    );
  await replaceFile(disk, directory, IDENTITY_FILE, encodeFile(identityWithoutJournal, id));
  return uuidFromBytes(id);
}

/** Raises the version of the directory durably. A build that does not know the journal then rejects the directory instead of losing records (S6). */
export function markAsJournaled(disk: Disk, directory: string, id: Uuid): Promise<void> {
  return replaceFile(disk, directory, IDENTITY_FILE, encodeFile(identityFormat, uuidToBytes(id)));
}

/**
 * Reads the marker that a clean shutdown leaves, and deletes it durably before anything in the directory changes. Returns null if there is
 * none or it is damaged.
 * @throws NewerFormatError
 */
export async function consumeCleanMarker(disk: Disk, directory: string): Promise<{ brokerEpoch: number } | null> {
  const path = `${directory}/${MARKER_FILE}`;
  const bytes = await readWhole(disk, path);
  if (bytes === null) return null;
  const payload = decodeFile(bytes, markerFormat, path);
  await removeIfExists(disk, path);
  await disk.syncDirectory(directory);
  return payload?.length === 8 ? { brokerEpoch: new FieldReader(payload).i64() } : null;
}

export async function writeCleanMarker(disk: Disk, directory: string, brokerEpoch: number): Promise<void> {
  await replaceFile(disk, directory, MARKER_FILE, encodeFile(markerFormat, new FieldWriter(8).i64(brokerEpoch).toBytes()));
}
