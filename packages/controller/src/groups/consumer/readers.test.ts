import { accessOperations, type pb, resourceTypes, uuidFromBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { Decisions } from "../../commands/decisions.test.kit.ts";
import { reassignAfterTopicChange } from "./assign.ts";
import { consumerHeartbeat } from "./heartbeat.ts";

const reader: pb.Reader = { principal: "User:alice", host: "10.0.0.7", seesWithoutRule: false };

/** A consumer that has joined a group with the pattern "orders.*". */
class Consumer {
  readonly decisions: Decisions;
  epoch = 0;

  constructor(limitedTo: pb.Reader | undefined) {
    this.decisions = new Decisions();
    this.decisions.broker(1, 1);
    this.decisions.create({ name: "orders.eu" }, { name: "orders.us" });
    this.beat(
      { subscription: { topics: [], pattern: "orders.*", assignor: "" }, held: { topics: [] }, rebalanceTimeoutMs: 1000 },
      limitedTo,
    );
  }

  beat(changes: Partial<pb.ConsumerHeartbeatCall>, limitedTo: pb.Reader | undefined): void {
    const { decisions } = this;
    const requester = { principal: "User:alice", alias: undefined, clientId: "", host: "10.0.0.7", reader: limitedTo };
    decisions.entry((entry) => {
      const answer = consumerHeartbeat(decisions.context(entry, 1, { requester }), {
        group: "g",
        memberId: "a",
        memberEpoch: this.epoch,
        instanceId: undefined,
        rack: "",
        rebalanceTimeoutMs: 0,
        waitMs: 0,
        subscription: undefined,
        held: undefined,
        sameTopics: false,
        samePattern: false,
        sameAssignor: false,
        takesOver: false,
        disconnectTimeoutMs: 0,
        transactionalId: "",
        tasks: undefined,
        ...changes,
      });
      this.epoch = answer.memberEpoch;
    });
  }

  allow(topic: string): void {
    const rule = { resourceType: resourceTypes.topic, resource: topic, prefixed: false, principal: "User:alice", host: "*", deny: false };
    this.decisions.entry((entry) => entry.write({ case: "acl", value: { acl: { ...rule, operation: accessOperations.read } } }));
    this.decisions.entry((entry) => reassignAfterTopicChange(entry, "g"));
  }

  /** What it is to read. */
  get topics(): string[] {
    const { groups, topics } = this.decisions.state;
    const target = groups.get("g")?.members.get("a")?.consumer?.target ?? [];
    return target.map(({ topicId }) => topics.get(uuidFromBytes(topicId))?.name ?? "gone").sort();
  }
}

test("a pattern matches only topics that the consumer may describe, and others as soon as it may", () => {
  const consumer = new Consumer(reader);
  expect(consumer.topics).toEqual([]);
  consumer.allow("orders.us");
  expect(consumer.topics).toEqual(["orders.us"]);
  consumer.allow("orders.eu");
  expect(consumer.topics).toEqual(["orders.eu", "orders.us"]);
});

test("a pattern matches every topic if the consumer is not subject to ACLs, or if topics without an ACL are open to everyone", () => {
  expect(new Consumer(undefined).topics).toEqual(["orders.eu", "orders.us"]);
  expect(new Consumer({ ...reader, seesWithoutRule: true }).topics).toEqual(["orders.eu", "orders.us"]);
});

test("ACLs start to limit an existing consumer's pattern with its next full heartbeat", () => {
  const consumer = new Consumer(undefined);
  consumer.beat({ subscription: { topics: [], pattern: "orders.*", assignor: "" } }, reader);
  expect(consumer.topics).toEqual([]);
});
