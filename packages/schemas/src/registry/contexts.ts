// In Confluent's registry a subject such as `:.team:orders-value` belongs to a context, and each context counts its ids by itself.

/** Such as `:.team:`; empty if the subject names no context. */
export function contextOf(subject: string): string {
  return /^:\.[^:]*:/.exec(subject)?.[0] ?? "";
}

/** A reference that names no context means that of the subject which has it. */
export function referredSubject(referrer: string, subject: string): string {
  return contextOf(subject) === "" ? contextOf(referrer) + subject : subject;
}
