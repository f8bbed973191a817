import { Debounced, isSameAddress, type Timer, coalescedTimer } from "@ottla/host";
import type { Uuid } from "@ottla/protocol";
import type { Voters } from "./raft/index.ts";
import type { Engine } from "./engine.ts";
import { checkFounding } from "./founding.ts";
import { lostMajorityAdvice, emptyMajorityAdvice } from "./lost-majority.ts";
import { voterListText, type Handshake } from "./handshake.ts";
import type { Inbound } from "./inbound.ts";
import type { QuorumOptions } from "./options.ts";
import type { Outbound } from "./outbound.ts";
import { voterListsDiffer, voterListProblem, addressProblem } from "./voter-list-problems.ts";

/** How often the connected controllers are checked before there is a cluster. */
const FOUNDING_MS = 250;
/** How often the connected controllers are checked once there is a cluster; changes are also noticed at once. */
const UPDATE_MS = 1000;
/** How often an unchanged reason for waiting is logged again. */
const LOG_AGAIN_MS = 10_000;
/**
 * A problem is reported only after it has lasted this long, because some are transient: a voter that returns with a new directory has no
 * vote for a moment, and of the two streams between two nodes one is opened before the other.
 */
const PROBLEM_AFTER_MS = 3_000;
/**
 * This node stops once the other controllers have refused it for this long because its node id is in use. A short refusal can be a mistake:
 * after a restart, they still hold the streams of this node's previous process until the keepalives fail.
 */
const DUPLICATE_AFTER_MS = 10_000;
/** After this long without a leader, this node looks for one beyond the voters that it knows. An ordinary election is over sooner. */
const LEADER_MISSED_AFTER_MS = 3_000;

/**
 * Keeps track of the other controllers. It decides which ones to connect to, tells Raft which are learners, and founds (bootstraps) the
 * cluster when all voters in controller.quorum.voters (`listed`) are ready.
 */
export class Discovery {
  readonly #options: QuorumOptions;
  /** Runs Raft: `step` gives it one input and carries out the effects. */
  readonly #engine: Engine;
  /**
   * The streams that other controllers have opened to this one. The `Handshake` of a stream is what the peer said about itself when it was
   * opened.
   */
  readonly #inbound: Inbound;
  /** The streams that this controller opens to others (`links`). The handshake of a link is null while it is not connected. */
  readonly #outbound: Outbound;
  #foundingBlockers: readonly string[] = [];
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  #loggedText = "";
  #warnings: readonly string[] = [];
  /** `update(text)` of a `Debounced` returns the text once it has stayed the same for the delay, and null until then. */
  readonly #problem: Debounced;
  readonly #duplicateIdError: Debounced;
  readonly #missingLeader: Debounced;
  /** The learners that were last reported to Raft, joined into a string for comparison. */
  #learners = "";
  /** Raft's voters at the last {@link update}; null while Raft knows of none. */
  #voters: Voters | null = null;
  /** For each peer that was reported to Raft as reached, the handshakes of its two streams. A reconnect shows as a new handshake object. */
  readonly #reached = new Map<number, { readonly out: Handshake; readonly in: Handshake }>();
  #timer: Timer | null = null;
  #closed = false;

  constructor(options: QuorumOptions, engine: Engine, inbound: Inbound, outbound: Outbound) {
    this.#options = options;
    this.#engine = engine;
    this.#inbound = inbound;
    this.#outbound = outbound;
    this.#problem = new Debounced(options.host.clock, PROBLEM_AFTER_MS);
    this.#duplicateIdError = new Debounced(options.host.clock, DUPLICATE_AFTER_MS);
    this.#missingLeader = new Debounced(options.host.clock, LEADER_MISSED_AFTER_MS);
  }

  /** Why no cluster can be founded or joined yet. */
  get foundingBlockers(): readonly string[] {
    return this.#foundingBlockers;
  }

  /**
   * The lasting problem of this node in its cluster, if any: the voters have lost their majority, or its settings differ from the cluster.
   */
  get warnings(): readonly string[] {
    return this.#warnings;
  }

  start(): void {
    this.update();
    this.#updateLater();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  /** Called after each step of Raft, which may have changed the voters. */
  afterStep(): void {
    if ((this.#engine.raft.voters?.voters ?? null) !== this.#voters) this.update();
  }

  /**
   * Updates the connections and the learners, and then either tries to found a cluster or, if this node has one, updates {@link warnings}.
   */
  update(): void {
    if (this.#closed || this.#engine.ended) return;
    const { raft } = this.#engine;
    this.#voters = raft.voters?.voters ?? null;
    const voters = this.#voters ?? [];
    const missesLeader = this.#missingLeader.update(raft.hasLiveLeader ? null : "no leader") !== null;
    this.#outbound.update(voters, this.#inbound.peers(), missesLeader);
    const isVoter = (peer: Handshake): boolean =>
      voters.some((voter) => voter.nodeId === peer.nodeId && voter.directoryId === peer.directoryId);
    const learners = [...this.#inbound.peers()].filter((peer) => !isVoter(peer));
    const key = learners.map(({ nodeId, directoryId }) => `${nodeId} ${directoryId}`).join(",");
    if (key !== this.#learners) {
      this.#learners = key;
      this.#engine.step({ kind: "setLearners", learners: learners.map(({ nodeId, directoryId }) => ({ nodeId, directoryId })) });
    }
    this.#announceVoters(learners);
    const isInNoCluster = this.#voters === null && raft.lastIndex === 0;
    if (isInNoCluster) this.#tryFounding();
    else this.#updateConcerns(voters);
    this.#reportReached();
  }

  /**
   * A new leader reaches neither a learner nor a voter that has moved. If these have lost the old leader, only their other peers can tell
   * them of a change of the voters.
   */
  #announceVoters(learners: readonly Handshake[]): void {
    const { role, leader } = this.#engine.raft;
    if (role === "leader") return;
    const recorded = this.#options.addresses();
    for (const peer of this.#inbound.peers()) {
      // A leader that has lost its vote still needs its stream to hand over.
      if (peer.nodeId === leader) continue;
      const hasMoved = recorded.some(({ nodeId, address }) => nodeId === peer.nodeId && !isSameAddress(address, peer.address));
      if (hasMoved || learners.includes(peer)) this.#inbound.closeIfVotersChanged(peer.nodeId);
    }
  }

  #updateConcerns(voters: Voters): void {
    const { logger, nodeId, listed } = this.#options;
    this.#foundingBlockers = [];
    const withoutMajority = this.#engine.raft.leader === null ? lostMajorityAdvice(voters, this.#directories()) : null;
    const listProblem = voterListProblem({ nodeId, listed }, voters, this.#options.addresses(), this.#options.replacing?.() ?? []);
    const concern = this.#problem.update(withoutMajority ?? listProblem);
    if (concern === (this.#warnings[0] ?? null)) return;
    this.#warnings = concern === null ? [] : [concern];
    if (concern !== null) logger.warn({ controller: nodeId }, concern);
  }

  /**
   * By node id, the directory ids of this controller and of those that it has an open stream to. A directory id identifies a disk, as in
   * KIP-853.
   */
  #directories(): Map<number, Uuid> {
    const { nodeId, directoryId } = this.#options;
    const connected = [...this.#outbound.links].flatMap(([peer, { handshake }]) =>
      handshake === null ? [] : [[peer, handshake.directoryId] as const],
    );
    return new Map([[nodeId, directoryId], ...connected]);
  }

  /** Tells Raft about each peer whose streams have just become open in both directions, for the first time or after a reconnect. */
  #reportReached(): void {
    for (const [nodeId, link] of this.#outbound.links) {
      const out = link.handshake;
      const incoming = this.#inbound.handshakeOf(nodeId);
      if (out === null || incoming === null) {
        this.#reached.delete(nodeId);
        continue;
      }
      const before = this.#reached.get(nodeId);
      if (before?.out === out && before.in === incoming) continue;
      this.#reached.set(nodeId, { out, in: incoming });
      this.#engine.step({ kind: "peerConnected", peer: nodeId });
    }
  }

  /** Founds the cluster if all listed voters are ready. Otherwise records in {@link foundingBlockers} what is missing, and logs it. */
  #tryFounding(): void {
    const { nodeId, directoryId, listed, bootstrap, metadataVersions, logger, host } = this.#options;
    const duplicateId = this.#duplicateIdError.update(this.#outbound.duplicateIdError);
    if (duplicateId !== null) return this.#engine.fail(new Error(`The controllers refuse this node: ${duplicateId}`));
    const objection = this.#options.whyNotFound?.() ?? null;
    const state = checkFounding(
      {
        nodeId,
        directoryId,
        listed,
        hasBootstrapServers: bootstrap.length > 0,
        objection,
        metadataVersions,
        links: () => this.#outbound.links,
      },
      this.#options.clusterId(),
    );
    if (state.kind === "ready") {
      this.#foundingBlockers = [];
      // Founding begins with an election. A node that is no longer a follower has already started that election.
      if (this.#engine.raft.role !== "follower") return;
      logger.info({ controller: nodeId, voters: voterListText(listed) }, "All listed voters are connected and empty: founding the cluster");
      const { voters, term, level: metadataVersion } = state;
      return this.#engine.step({ kind: "bootstrap", voters, data: this.#options.encodeFoundingEntry(voters, metadataVersion), term });
    }
    const connected = [...this.#outbound.links].flatMap(([peer, { handshake }]) => (handshake === null ? [] : [{ peer, handshake }]));
    // If a peer that this node can reach does not connect back, the address that this node advertises may be wrong.
    const withoutInboundStream = connected.filter(({ peer }) => this.#inbound.handshakeOf(peer) === null).map(({ peer }) => peer);
    const ownAddressProblem =
      withoutInboundStream.length === 0 ? null : addressProblem(nodeId, this.#options.nodeAddress(), withoutInboundStream);
    const handshakes = new Map(connected.map(({ peer, handshake }) => [peer, handshake]));
    const problem = this.#problem.update(ownAddressProblem ?? emptyMajorityAdvice(nodeId, listed, handshakes));
    const waitingFor = problem === null ? state.reasons : [...state.reasons, problem];
    this.#foundingBlockers = waitingFor;
    const text = waitingFor.join("; ");
    const nowMs = host.clock.monotonicMs();
    if (text === this.#loggedText && nowMs < this.#loggedAtMs + LOG_AGAIN_MS) return;
    this.#loggedText = text;
    this.#loggedAtMs = nowMs;
    const isMisconfigured = problem !== null || connected.some(({ handshake }) => voterListsDiffer(handshake, listed));
    logger[isMisconfigured ? "warn" : "info"]({ controller: nodeId, waitingFor }, `Controller ${nodeId} is in no cluster yet: ${text}`);
  }

  #updateLater(): void {
    const laterMs = this.#voters === null ? FOUNDING_MS : UPDATE_MS;
    this.#timer = coalescedTimer(this.#options.host.clock, laterMs, () => {
      this.update();
      if (!this.#closed && !this.#engine.ended) this.#updateLater();
    });
  }
}
