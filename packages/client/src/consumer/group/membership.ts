// When a consumer joins and leaves its group (ADR 0030). `GroupPartitions` feeds in the events and carries out the effects.
import { assert } from "@ottla/protocol";
import type { GroupError } from "../../errors.ts";

type Standing =
  | { readonly kind: "outside" }
  /** Until the first assignment. Later rebalances, also after the group has removed the member, do not change the state. */
  | { readonly kind: "joining" }
  | { readonly kind: "member" }
  /** Another process has taken the instance id. `isReported` once a reader has got the error. */
  | { readonly kind: "fenced"; readonly error: GroupError; readonly isReported: boolean }
  /** A member that was closed. Its last commits must not start a join. */
  | { readonly kind: "closed" };

/** While the consumer releases its partitions and tells the group, events change `next`, the state that follows. */
export type Membership = Standing | { readonly kind: "leaving"; readonly next: Standing };

export type MembershipEvent =
  /** A call needs the partitions. */
  | { readonly kind: "needed" }
  /** The member holds what is assigned to it. */
  | { readonly kind: "assigned" }
  | { readonly kind: "join failed"; readonly error: unknown }
  /** The member has stopped. `fences` if it was replaced, and so must not join again by itself. */
  | { readonly kind: "refused"; readonly error: GroupError; readonly fences: boolean }
  /** A reader gets the error of a fenced member. */
  | { readonly kind: "reported" }
  /** A new reader, or a seek without one. */
  | { readonly kind: "begun anew" }
  /** No reader has been active for `rebalanceTimeoutMs`. */
  | { readonly kind: "idle" }
  | { readonly kind: "close" }
  | { readonly kind: "left" };

type MembershipEffect =
  /** Join once a leave in progress is over. It ends with `assigned`, `refused` or `join failed`. */
  | { readonly kind: "join" }
  | { readonly kind: "complete join" }
  | { readonly kind: "fail join"; readonly error: unknown }
  | { readonly kind: "fail reader"; readonly error: GroupError }
  /** It ends with `left`. */
  | { readonly kind: "leave" };

interface MembershipStep<State = Membership> {
  readonly state: State;
  readonly effect?: MembershipEffect | undefined;
}

export const OUTSIDE: Standing = { kind: "outside" };

export function standingOf(state: Membership): Standing {
  return state.kind === "leaving" ? state.next : state;
}

export function stepMembership(state: Membership, event: MembershipEvent): MembershipStep {
  if (event.kind === "left") {
    assert(state.kind === "leaving", `a consumer has left its group in the state "${state.kind}"`);
    return { state: state.next };
  }
  // The next join has not begun, so the assignment is a late one of the membership that ends.
  if (state.kind === "leaving" && event.kind === "assigned") return { state };
  const { state: next, effect } = stepStanding(standingOf(state), event);
  // One leave serves all reasons for it.
  if (state.kind === "leaving") return { state: { kind: "leaving", next }, effect: effect?.kind === "leave" ? undefined : effect };
  return { state: effect?.kind === "leave" ? { kind: "leaving", next } : next, effect };
}

function stepStanding(state: Standing, event: Exclude<MembershipEvent, { kind: "left" }>): MembershipStep<Standing> {
  switch (event.kind) {
    case "needed":
      return state.kind === "outside" ? { state: { kind: "joining" }, effect: { kind: "join" } } : { state };
    case "assigned":
      return state.kind === "joining" ? { state: { kind: "member" }, effect: { kind: "complete join" } } : { state };
    case "join failed":
      assert(state.kind === "joining", `a join has failed in the state "${state.kind}"`);
      return { state: OUTSIDE, effect: { kind: "fail join", error: event.error } };
    case "refused": {
      const { error, fences } = event;
      const effect = { kind: state.kind === "joining" ? "fail join" : "fail reader", error } as const;
      return { state: fences ? { kind: "fenced", error, isReported: false } : OUTSIDE, effect };
    }
    case "reported":
      return { state: state.kind === "fenced" ? { ...state, isReported: true } : state };
    case "begun anew":
      // A join would fence the other process in turn, so the program must know of it first.
      return { state: state.kind === "fenced" && state.isReported ? OUTSIDE : state };
    case "idle":
      assert(state.kind === "member", `a consumer is idle in the state "${state.kind}"`);
      return { state: OUTSIDE, effect: { kind: "leave" } };
    case "close":
      return { state: state.kind === "member" ? { kind: "closed" } : state, effect: { kind: "leave" } };
  }
}
