import type { Translations } from "../translation.ts";

export const adminCalls: Translations = {};
