/**
 * Sends one broker's metadata changes to the controller. It gathers them into numbered requests, and has only one request in flight. So
 * retries are safe if the metadata log keeps just the last response to each broker. For example, request 7 is applied, but its response is
 * lost. The broker sends request 7 again, and gets the stored response. Nothing is applied twice.
 *
 * The promise for a change resolves only when this broker's own copy of the metadata shows the change.
 *
 * A caller can withdraw a change. It may still be applied if it is already being written, or is queued at the controller. Even then, it is
 * applied before any change that is requested later.
 */

import { assert } from "../base/assert.ts";
import { Trouble } from "../base/trouble.ts";
import type { Occupation } from "./changes.ts";
import { type Answer, type BrokerRegistration, type Change, type ChangeOutcome, estimateBytes, type Request } from "./changes.ts";
import { takenTrouble } from "./node-id.ts";
import { changedTrouble, unretiredTrouble } from "./registration.ts";

/**
 * Sends a request to whichever broker is the controller, and resolves once it is certain whether the request was applied. The controller
 * answers "stale" to a delayed duplicate of an old request, so a caller that still waits should never get that answer.
 */
export type ControllerClient = (request: Request) => Promise<Answer>;

/** A tag that a caller attaches to the metadata changes that it submits, so that it can later cancel them together (`withdraw`). */
export type Ticket = symbol;

interface QueuedChange {
  readonly change: Change;
  readonly ticket: Ticket | undefined;
  readonly resolve: (outcome: ChangeOutcome) => void;
  readonly reject: (reason: unknown) => void;
}

/**
 * A broker batches metadata changes into requests to the controller. This is the estimated size at which a request is full. A request is
 * also full when it has MAX_CHANGES_PER_REQUEST changes.
 */
const TARGET_REQUEST_BYTES = 524_288;
const MAX_CHANGES_PER_REQUEST = 2_000;
/** The most metadata changes that a broker queues for the controller. Further changes are rejected with a retryable error. */
const MAX_QUEUED_CHANGES = 100_000;
/**
 * A metadata change that does nothing. If a caller cancels a change that was already sent to the controller, this one takes its place in
 * retries of the request. Results are matched to changes by position, so a retry must have as many changes as the original request.
 */
const NO_CHANGE: Change = { kind: "remove-objects", objectKeys: [] };

/** Resolves when this broker has applied the metadata log up to the entry `slot`. Rejects when `signal` aborts. */
export type ReachSlot = (slot: number, signal: AbortSignal) => Promise<void>;

export class BrokerChannel {
  readonly #client: ControllerClient;
  readonly #reach: ReachSlot;
  readonly #registration: BrokerRegistration;
  #queue: QueuedChange[] = [];
  /**
   * The request that was sent to the controller and is not answered yet. If a caller cancels one of its metadata changes, that change is
   * overwritten with a no-op in `changes`. Retries send this same array, so they omit the cancelled change.
   */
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
   * Registers this broker with the controller. Call it once, before the first metadata change. Returns undefined on success. If the cluster
   * allows only one broker and another one already uses it, nothing is registered, and that other broker is returned. Rejects with the
   * Trouble "broker-fenced", "node-id-taken", "registration-changed" or "wal-unretired".
   */
  async register(): Promise<Occupation | undefined> {
    const answer = await this.#client({ kind: "register", registration: this.#registration });
    if (answer.kind === "fenced") throw fencedTrouble(answer.message);
    if (answer.kind === "occupied") return answer.occupation;
    if (answer.kind === "taken") throw takenTrouble(this.#registration.nodeId);
    if (answer.kind === "changed") throw changedTrouble(this.#registration.nodeId);
    if (answer.kind === "unretired") throw unretiredTrouble(this.#registration.nodeId);
    assert(answer.kind === "registered", `a registration was answered with ${answer.kind}`);
    await this.#reach(answer.slot, this.#abort.signal);
    this.#brokerEpoch = answer.brokerEpoch;
    return undefined;
  }

  /**
   * Writes to the metadata log that this broker has stopped. Call it after the broker's last metadata change. If the cluster allows only
   * one broker at a time, a broker with another node id may start afterwards.
   */
  async signOff(isWalEmpty: boolean): Promise<void> {
    await this.#client({ kind: "sign-off", nodeId: this.#registration.nodeId, brokerEpoch: this.brokerEpoch, isWalEmpty });
  }

  /**
   * Queues a metadata change for the controller, and resolves with its result. Rejects with the error code "broker-fenced" (fatal) if this
   * broker is fenced, or "metadata-busy" (retryable) if the queue is full. An error of the controller is passed on.
   */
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

  /** Cancels the pending metadata changes that were submitted with the tag `ticket`. Their promises reject, and they are not resent. */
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

  /** Rejects all metadata changes that are queued for the controller, and all later ones, with the error `reason`. */
  fail(reason: unknown): void {
    this.#failure ??= reason;
    this.#abort.abort(this.#failure);
    for (const { reject } of this.#queue.splice(0)) reject(this.#failure);
  }

  async #send(): Promise<void> {
    this.#isSending = true;
    // Yielding here lets metadata changes that are submitted in the same event-loop iteration share one request to the controller.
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

/**
 * Builds the error with which a broker stops when it discovers that it was declared dead. Another broker has then already recovered its
 * records from the remote replica of its WAL. `evidence` says how the broker found out.
 */
export function takenOverTrouble(evidence: string): Trouble {
  return new Trouble({
    code: "broker-fenced",
    message: `this broker was taken over (${evidence}) in a failover; other brokers serve its partitions with all acknowledged records, and no action is needed`,
    remedy: "None. If it is started again, it joins the cluster with a new WAL.",
    retryable: false,
    exitCode: 70,
  });
}
