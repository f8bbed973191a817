import { SchemaChangeRefused, type SchemaChangeResult } from "@ottla/metadata";
import { type pb, ProtocolError } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { deleteVersions } from "./delete-versions.ts";
import { registerSchema } from "./register-schema.ts";
import { checkBasis, configureSubject } from "./subjects.ts";

/** Changes the schema registry. The controllers keep its structure sound, and never parse a schema. */
export function changeSchemas(context: Context, command: pb.ChangeSchemasCommand): pb.ChangeSchemasReply {
  const { entry } = context;
  const savepoint = entry.mark();
  try {
    const { id, versions } = decideChange(context, command);
    return { refusal: "", message: "", id, versions: [...versions] };
  } catch (error) {
    if (!(error instanceof SchemaChangeRefused)) throw error;
    entry.rollBack(savepoint);
    return { refusal: error.reason, message: error.message, id: 0, versions: [] };
  }
}

function decideChange(context: Context, { subject, basis, change }: pb.ChangeSchemasCommand): SchemaChangeResult {
  const { entry } = context;
  if (change.case === "register") return registerSchema(context, subject, basis, change.value);
  checkBasis(entry.state.schemas, subject, basis, []);
  if (change.case === "delete") return { id: 0, versions: deleteVersions(context, subject, change.value) };
  if (change.case === "configure") configureSubject(context, subject, change.value);
  else if (change.case === "clear") entry.write({ case: "removeAllSchemas", value: {} });
  else throw new ProtocolError("UNSUPPORTED_VERSION", "This controller does not know the change; run nodes of the same version");
  return { id: 0, versions: [] };
}
