import type { Translations } from "../translation.ts";

export const groupCalls: Translations = {};
