import { defineApi } from "../api.ts";
import type { Infer, Input } from "../infer.ts";
import { array, int16, nullable, since, string, struct } from "../schema.ts";
import { throttleTimeMs } from "./shared.ts";

/** New in version 2: flexible. 3: error messages. */
const request = struct({ groupsNames: array(string) });

const response = struct({
  throttleTimeMs,
  results: array(struct({ groupId: string, errorCode: int16, errorMessage: since(3, nullable(string)) })),
});

export const deleteGroups = defineApi({ key: 42, name: "DeleteGroups", versions: [0, 3], flexibleFrom: 2, request, response });
export type DeleteGroupsRequest = Infer<typeof request>;
export type DeleteGroupsResponse = Input<typeof response>;
