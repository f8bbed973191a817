import type { Translations } from "../translation.ts";
import { commitOffsets } from "./commit-offsets.ts";
import { consumerHeartbeat } from "./consumer-heartbeat.ts";
import { describeShareOffsets } from "./describe-share-offsets.ts";
import { fetchOffsets } from "./fetch-offsets.ts";

export const groupCalls: Translations = { commitOffsets, consumerHeartbeat, describeShareOffsets, fetchOffsets };
