/**
 * Sends one broker's metadata changes to the controller. It gathers them into numbered requests and keeps one in flight, so that the last
 * outcome for each broker in the log is enough to answer a repeated request. The client is the controller itself while the cluster is one
 * process.
 *
 * A change resolves only when this broker's own image shows it, whoever answered.
 *
 * A change can be withdrawn. It may still be made if it is in a slot that is being written, or in line at the controller. Both come before whatever is asked later.
 */

import { assert } from "../base/assert.ts";
import { Trouble } from "../base/trouble.ts";
import type { Occupation } from "./changes.ts";
import { type Answer, type BrokerRegistration, type Change, type ChangeOutcome, estimateBytes, type Request } from "./changes.ts";
import { takenTrouble } from "./node-id.ts";
import { changedTrouble, oldReleaseTrouble, unretiredTrouble } from "./registration.ts";

/** Resolves when the answer is certain, whoever is controller meanwhile. It passes over "stale": that is the answer to a copy which nobody waits for. */
export type ControllerClient = (request: Request) => Promise<Answer>;

/** Names changes that are withdrawn together. */
export type Ticket = symbol;

interface QueuedChange {
  readonly change: Change;
  readonly ticket: Ticket | undefined;
  readonly resolve: (outcome: ChangeOutcome) => void;
  readonly reject: (reason: unknown) => void;
}

/** A request takes no further change above these. */
const TARGET_REQUEST_BYTES = 524_288;
const MAX_CHANGES_PER_REQUEST = 2_000;
/** Changes that may wait; beyond, `submit` rejects with a retryable trouble. */
const MAX_QUEUED_CHANGES = 100_000;
/** Takes the place of a withdrawn change. Every copy of a request has as many outcomes, whichever of them the log answers. */
const NO_CHANGE: Change = { kind: "remove-objects", objectKeys: [] };

/** Resolves when this broker's image has reached the slot; rejects when `signal` aborts. */
export type ReachSlot = (slot: number, signal: AbortSignal) => Promise<void>;

export class BrokerChannel {
  readonly #client: ControllerClient;
  readonly #reach: ReachSlot;
  readonly #registration: BrokerRegistration;
  #queue: QueuedChange[] = [];
  /** The request in flight. The client reads `changes` again for each attempt. */
  #inFlight: { readonly sent: readonly QueuedChange[]; readonly changes: Change[] } | undefined;
  #isSending = false;
  #brokerEpoch: number | undefined;
  #sequence = 0;
  #failure: unknown;
  readonly #abort = new AbortController();

  constructor(client: ControllerClient, registration: BrokerRegistration, reach: ReachSlot) {
    this.#reach = reach;
    this.#client = client;
    this.#registration = registration;
  }

  get brokerEpoch(): number {
    assert(this.#brokerEpoch !== undefined, "the broker is not registered yet");
    return this.#brokerEpoch;
  }

  /**
   * Once, before the first change. Returns why another broker's use of the cluster forbids it. Rejects with Trouble "broker-fenced",
   * "node-id-taken", "registration-changed" or "cluster-old-release".
   */
  async register(): Promise<Occupation | undefined> {
    const answer = await this.#client({ kind: "register", registration: this.#registration });
    if (answer.kind === "fenced") throw fencedTrouble(answer.message);
    if (answer.kind === "occupied") return answer.occupation;
    if (answer.kind === "taken") throw takenTrouble(this.#registration.nodeId);
    if (answer.kind === "changed") throw changedTrouble(this.#registration.nodeId);
    if (answer.kind === "unretired") throw unretiredTrouble(this.#registration.nodeId);
    if (answer.kind === "old-release") throw oldReleaseTrouble(answer.broker, this.#registration.nodeId);
    assert(answer.kind === "registered", `a registration was answered with ${answer.kind}`);
    await this.#reach(answer.slot, this.#abort.signal);
    this.#brokerEpoch = answer.brokerEpoch;
    return undefined;
  }

  /** After the last change: other node ids may use the cluster from then on. */
  async signOff(isWalEmpty: boolean): Promise<void> {
    await this.#client({ kind: "sign-off", nodeId: this.#registration.nodeId, brokerEpoch: this.brokerEpoch, isWalEmpty });
  }

  /** Rejects with Trouble "broker-fenced" (fatal), "metadata-busy" (retryable), or the controller's failure. */
  submit(change: Change, ticket?: Ticket): Promise<ChangeOutcome> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#queue.length >= MAX_QUEUED_CHANGES) {
      const message = `too many metadata changes are waiting (${MAX_QUEUED_CHANGES})`;
      return Promise.reject(new Trouble({ code: "metadata-busy", message, retryable: true }));
    }
    return new Promise((resolve, reject) => {
      this.#queue.push({ change, ticket, resolve, reject });
      if (!this.#isSending) void this.#send();
    });
  }

  /** Rejects the changes of `ticket` with `reason`. No further attempt is made to write them. */
  withdraw(ticket: Ticket, reason: Trouble): void {
    for (const queued of this.#queue) if (queued.ticket === ticket) queued.reject(reason);
    this.#queue = this.#queue.filter((queued) => queued.ticket !== ticket);
    if (this.#inFlight === undefined) return;
    const { sent, changes } = this.#inFlight;
    for (const [index, queued] of sent.entries()) {
      if (queued.ticket !== ticket) continue;
      changes[index] = NO_CHANGE;
      queued.reject(reason);
    }
  }

  /** Ends all waiting and future changes with `reason`. */
  fail(reason: unknown): void {
    this.#failure ??= reason;
    this.#abort.abort(this.#failure);
    for (const { reject } of this.#queue.splice(0)) reject(this.#failure);
  }

  async #send(): Promise<void> {
    this.#isSending = true;
    // So that changes made in one turn travel together.
    await Promise.resolve();
    while (this.#queue.length > 0) {
      const sent = this.#takeRequest();
      try {
        const changes = sent.map(({ change }) => change);
        this.#inFlight = { sent, changes };
        const sequence = ++this.#sequence;
        const { nodeId } = this.#registration;
        const answer = await this.#client({ kind: "changes", nodeId, brokerEpoch: this.brokerEpoch, sequence, changes });
        if (answer.kind === "fenced") throw fencedTrouble(answer.message);
        if (answer.kind === "stale") throw fencedTrouble("another process has sent changes in its name");
        await this.#reach(answer.slot, this.#abort.signal);
        assert(answer.kind === "outcomes" && answer.outcomes.length === sent.length, "outcomes do not match the changes");
        for (const [index, { resolve }] of sent.entries()) resolve(answer.outcomes[index]!);
      } catch (error) {
        for (const { reject } of sent) reject(error);
        this.fail(error);
      }
    }
    this.#inFlight = undefined;
    this.#isSending = false;
  }

  #takeRequest(): QueuedChange[] {
    let count = 0;
    for (let bytes = 0; count < Math.min(this.#queue.length, MAX_CHANGES_PER_REQUEST); count++) {
      bytes += estimateBytes(this.#queue[count]!.change);
      if (count > 0 && bytes > TARGET_REQUEST_BYTES) break;
    }
    return this.#queue.splice(0, count);
  }
}

export function fencedTrouble(message: string): Trouble {
  return new Trouble({
    code: "broker-fenced",
    message: `this broker has been replaced: ${message}`,
    remedy: "If another process runs with this node.id, no action is needed. Otherwise restart this broker.",
    retryable: false,
    exitCode: 70,
  });
}

/** Its WAL has a remote side, from which another broker has recovered the records. */
export function takenOverTrouble(evidence: string): Trouble {
  return new Trouble({
    code: "broker-fenced",
    message: `this broker was taken over (${evidence}) in a failover; other brokers serve its partitions with all acknowledged records, and no action is needed`,
    remedy: "None. If it is started again, it joins the cluster with a new WAL.",
    retryable: false,
    exitCode: 70,
  });
}
