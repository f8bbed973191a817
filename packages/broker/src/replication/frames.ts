import type { Frame } from "@ottla/host";
import { pb, ProtocolError } from "@ottla/protocol";

/** A frame begins with its kind (u8) and the length of its header (u32): see proto/ottla/v1/replication.proto. */
const PREFIX_BYTES = 5;

/** The kinds of frames in the replication protocol between a leader and a follower, each with the type of its header. */
interface Headers {
  /** The follower asks the leader to send partitions, and says where its logs end. */
  attach: pb.ReplicationAttach;
  /** The follower no longer wants these partitions. */
  detach: pb.ReplicationDetach;
  /** The follower reports how far its logs reach. */
  progress: pb.ReplicationProgress;
  /** The leader accepts an `attach`, and names the offset from which it sends. */
  attached: pb.ReplicationAttached;
  /** The leader tells the follower to truncate its log and attach again. */
  diverged: pb.ReplicationDiverged;
  data: pb.ReplicationData;
  watermarks: pb.ReplicationWatermarks;
  /** The leader does not send a partition to this follower, which attaches again later. */
  refused: pb.ReplicationRefused;
  /** The leader sends a producer snapshot to a follower that starts with an empty log above offset 0. */
  producers: pb.ReplicationProducers;
  /** The leader names offsets of which no replica has a copy any more. The follower continues after them. */
  gap: pb.ReplicationGap;
  /** One side asks for records that are damaged in its own log. The other answers with `repairRecords`. */
  repairRequest: pb.ReplicationRepairRequest;
  repairRecords: pb.ReplicationRepairRecords;
}
type Kind = keyof Headers;

interface HeaderType<H> {
  readonly code: number;
  readonly encode: (header: H) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => H;
}

const kinds: { readonly [K in Kind]: HeaderType<Headers[K]> } = {
  attach: { code: 1, ...pb.ReplicationAttach },
  detach: { code: 2, ...pb.ReplicationDetach },
  progress: { code: 3, ...pb.ReplicationProgress },
  repairRecords: { code: 4, ...pb.ReplicationRepairRecords },
  attached: { code: 11, ...pb.ReplicationAttached },
  diverged: { code: 12, ...pb.ReplicationDiverged },
  data: { code: 13, ...pb.ReplicationData },
  watermarks: { code: 14, ...pb.ReplicationWatermarks },
  refused: { code: 15, ...pb.ReplicationRefused },
  producers: { code: 16, ...pb.ReplicationProducers },
  gap: { code: 17, ...pb.ReplicationGap },
  repairRequest: { code: 18, ...pb.ReplicationRepairRequest },
};

/** A received frame. `body` is a view of the raw bytes after the header. */
export type ReplicationFrame = { [K in Kind]: { readonly kind: K; readonly header: Headers[K]; readonly body: Uint8Array } }[Kind];

const kindOfCode = new Map<number, Kind>((Object.keys(kinds) as Kind[]).map((kind) => [kinds[kind].code, kind]));

/** Encodes a frame as a list of buffers, so that the body need not be copied. */
export function encodeFrame<K extends Kind>(kind: K, header: Headers[K], body: readonly Uint8Array[] = []): Frame {
  const { code, encode } = kinds[kind];
  const encoded = encode(header);
  const prefix = new Uint8Array(PREFIX_BYTES);
  prefix[0] = code;
  new DataView(prefix.buffer).setUint32(1, encoded.length);
  return [prefix, encoded, ...body];
}

/** @throws ProtocolError INVALID_REQUEST for a malformed frame */
export function decodeFrame(frame: Uint8Array): ReplicationFrame {
  if (frame.length < PREFIX_BYTES) throw malformed(`it has ${frame.length} bytes, but its prefix needs ${PREFIX_BYTES}`);
  const code = frame[0] ?? 0;
  const kind = kindOfCode.get(code);
  if (kind === undefined) throw malformed(`kind ${code} is not known`);
  const length = new DataView(frame.buffer, frame.byteOffset).getUint32(1);
  if (length > frame.length - PREFIX_BYTES)
    throw malformed(`its header needs ${length} bytes, but ${frame.length - PREFIX_BYTES} are left`);
  const end = PREFIX_BYTES + length;
  const header = kinds[kind].decode(frame.subarray(PREFIX_BYTES, end));
  return { kind, header, body: frame.subarray(end) } as ReplicationFrame;
}

function malformed(why: string): ProtocolError {
  return new ProtocolError("INVALID_REQUEST", `Cannot read a replication frame: ${why}`);
}
