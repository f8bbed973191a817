import type { GroupMember, Ottla } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import { traitsOf } from "@ottla/client/internal";
import { expect, test } from "vitest";
import { stream } from "../index.ts";
import { planOf } from "../program/plan.ts";
import type { NoteLog } from "./note-log.ts";
import { findOtherProcesses } from "./other-processes.ts";
import { HeldTopicWriters } from "./writers.ts";

test(
  "a process that was restarted with an earlier version is recognized by its member id, although its name is the same",
  { tags: "slow" },
  async () => {
    let isUpToDate = true;
    const areOlder = async (...memberIds: string[]): Promise<boolean> => {
      const members = memberIds.map((memberId) => ({ memberId, instanceId: "one", assigned: [] }) as unknown as GroupMember);
      const admin = { describeGroups: () => Promise.resolve([{ members }]), listTopics: () => Promise.resolve([]) };
      const hasAnnounced = ({ memberId }: GroupMember): boolean => ["first", "second"].includes(memberId);
      const log = { hasAnnounced, isUpToDate: () => Promise.resolve(isUpToDate) } as unknown as NoteLog;
      const layout = {
        traits: traitsOf("grpc"),
        savesOffsets: false,
        state: null,
        inputs: new Map(),
        ownTopicIds: new Map(),
        externalTopicIds: new Map(),
        changelogs: new Map(),
        fullName: () => "",
      };
      const found = await findOtherProcesses({
        ottla: { admin: () => admin } as unknown as Ottla,
        clock: nodeHost().clock,
        id: "p",
        layout,
        log,
        writers: new HeldTopicWriters(
          planOf(stream("orders", { name: "", encode: () => Buffer.alloc(0), decode: () => 0 }).to("out")),
          layout,
        ),
        signal: new AbortController().signal,
      });
      return found.hasOlderVersion;
    };
    expect(await areOlder("first", "second")).toBe(false);
    expect(await areOlder("first", "third")).toBe(true);
    isUpToDate = false;
    expect(await areOlder("first", "third"), "while announcements may be unread").toBe(false);
  },
);
