import type { Ottla } from "@ottla/client";
import type { Clock, Logger } from "@ottla/host";
import type { Plan } from "../program/plan.ts";
import type { RunSettings } from "../run-options.ts";
import type { LocalState } from "../state/state.ts";
import type { TopicLayout } from "../topics/layout.ts";

/** What all tasks of a process share. A class or function picks only the parts that it needs. */
export interface ProcessParts {
  readonly ottla: Ottla;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly settings: RunSettings;
  /** The id of the program, which is also that of its consumer group. */
  readonly id: string;
  /** The name of this process in the group: its group instance id. */
  readonly name: string;
  /** The program's steps, divided into stages (sub-topologies in Kafka Streams). A task runs one stage for one partition. */
  readonly plan: Plan;
  /** The program's topics in the cluster, including the changelog of each store. */
  readonly layout: TopicLayout;
  /** This process's local copy of the state stores. */
  readonly state: LocalState;
}
