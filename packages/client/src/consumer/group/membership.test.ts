import * as fc from "fast-check";
import { expect, test } from "vitest";
import { GroupError } from "../../errors.ts";
import { type Membership, type MembershipEvent, OUTSIDE, standingOf, stepMembership } from "./membership.ts";

const error = new GroupError("FENCED_INSTANCE_ID", "g", "Another process has taken over");
const events = fc.array(
  fc.constantFrom<MembershipEvent>(
    ...(["needed", "needed", "assigned", "assigned", "reported", "begun anew", "idle", "close", "left"] as const).map((kind) => ({ kind })),
    { kind: "join failed", error },
    { kind: "refused", error, fences: true },
    { kind: "refused", error, fences: false },
  ),
  { maxLength: 40, size: "max" },
);

/** What the consumer sees of the effects, without looking at the state. */
class Observer {
  state: Membership = OUTSIDE;
  isJoining = false;
  isLeaving = false;
  isMember = false;
  isClosed = false;
  /** What must still happen, in this order, before a fenced member may join. */
  beforeJoin: string[] = [];

  canHappen({ kind }: MembershipEvent): boolean {
    const conditions: Partial<Record<typeof kind, boolean>> = {
      "join failed": this.isJoining,
      left: this.isLeaving,
      idle: this.isMember,
      close: !this.isClosed,
      // The member runs, or the join fails at once, because the consumer is closed.
      refused: this.isMember || this.isJoining || this.isLeaving,
      assigned: !this.isClosed || this.isLeaving,
    };
    return conditions[kind] ?? true;
  }

  step(event: MembershipEvent): void {
    const { state, effect } = stepMembership(this.state, event);
    const kind = effect?.kind;
    const isInside = this.isMember || this.isJoining || standingOf(this.state).kind === "closed";
    const expected: Record<MembershipEvent["kind"], typeof kind> = {
      needed: isInside || this.beforeJoin.length > 0 ? undefined : "join",
      assigned: this.isJoining && !this.isLeaving ? "complete join" : undefined,
      "join failed": "fail join",
      refused: this.isJoining ? "fail join" : "fail reader",
      idle: "leave",
      close: this.isLeaving ? undefined : "leave",
      reported: undefined,
      "begun anew": undefined,
      left: undefined,
    };
    expect(kind, `after "${event.kind}" in ${JSON.stringify(this.state)}`).toBe(expected[event.kind]);
    this.state = state;
    this.isJoining = kind === "join" || (this.isJoining && kind !== "complete join" && kind !== "fail join");
    this.isLeaving = kind === "leave" || (this.isLeaving && event.kind !== "left");
    this.isMember = kind === "complete join" || (this.isMember && kind === undefined);
    this.isClosed ||= event.kind === "close";
    if (event.kind === "refused") this.beforeJoin = event.fences ? ["reported", "begun anew"] : [];
    else if (event.kind === this.beforeJoin[0]) this.beforeJoin.shift();
    expect([state.kind === "member", state.kind === "leaving"]).toEqual([this.isMember, this.isLeaving]);
  }
}

test("joins and leaves never overlap, each ends once, and a fenced member rejoins only after the application is notified", async () => {
  const property = fc.property(events, (drawn) => {
    const observer = new Observer();
    for (const event of drawn) if (observer.canHappen(event)) observer.step(event);
  });
  await fc.assert(property);
});

test("a commit after close does not make the member join again", () => {
  let state: Membership = { kind: "member" };
  for (const kind of ["close", "left"] as const) {
    ({ state } = stepMembership(state, { kind }));
    expect(stepMembership(state, { kind: "needed" }).effect).toBeUndefined();
  }
});
