/**
 * Share sessions (KIP-932): the partitions that a member fetches at this broker, and the order of its requests. A session belongs to one
 * principal, and to the connection that used it last. When it ends, its member's records are released.
 */

import type { StateBudget } from "../flow/state/state-budget.ts";
import { UNKNOWN_OWNER } from "../flow/state/state-owners.ts";
import { CLOSING_EPOCH, nextSessionEpoch, OPENING_EPOCH } from "../protocol/session-epoch.ts";
import { streamKey } from "../storage/types.ts";
import type { SharePartition } from "./share-partition.ts";
import type { WaitingFetch } from "./waiting-fetch.ts";

export interface SessionClient {
  readonly principal: string;
  readonly closed: AbortSignal;
}

export interface SessionPartition {
  readonly topicId: string;
  readonly partition: number;
  /** The in-memory state of this partition for the share group. It stays loaded while the session includes the partition. */
  shared: SharePartition | undefined;
  /** True if the next response must include the partition even without records, because it is new or had an error. */
  isOwed: boolean;
}

export type SessionRefusal = "no-session" | "wrong-epoch" | "too-many";

export class ShareSession {
  readonly groupId: string;
  readonly memberId: string;
  readonly principal: string;
  /** The share session epoch that the next request must have. */
  epoch = 1;
  /**
   * A counter that rises with each request of the session, and when the session ends. A request notes its value, and acquires no more
   * records once it has changed, because a newer request has then superseded it.
   */
  turn = 0;
  /**
   * The client application that has opened the session. The session counts against that application's share of the broker's limit on share
   * sessions.
   */
  owner = UNKNOWN_OWNER;
  waiting: WaitingFetch | undefined;
  connection: AbortSignal | undefined;
  readonly onClosed: () => void;
  readonly #partitions = new Map<string, SessionPartition>();

  constructor(groupId: string, memberId: string, principal: string, end: (session: ShareSession) => void) {
    this.groupId = groupId;
    this.memberId = memberId;
    this.principal = principal;
    this.onClosed = () => end(this);
  }

  get partitions(): ReadonlyMap<string, SessionPartition> {
    return this.#partitions;
  }

  add(topicId: string, partition: number): void {
    const key = streamKey({ topicId, partition });
    if (!this.#partitions.has(key)) this.#partitions.set(key, { topicId, partition, shared: undefined, isOwed: true });
  }

  remove(topicId: string, partition: number): void {
    const key = streamKey({ topicId, partition });
    this.#partitions.get(key)?.shared?.release();
    this.#partitions.delete(key);
  }

  clear(): void {
    for (const { shared } of this.#partitions.values()) shared?.release();
    this.#partitions.clear();
  }

  list(): Iterable<SessionPartition> {
    return this.#partitions.values();
  }

  /**
   * Returns the session's partitions in the order in which a fetch should try them. Each call starts one partition later, so that no
   * partition starves.
   */
  rotate(): SessionPartition[] {
    const partitions = [...this.#partitions.values()];
    if (partitions.length > 1) {
      const [key, first] = this.#partitions.entries().next().value!;
      this.#partitions.delete(key);
      this.#partitions.set(key, first);
    }
    return partitions;
  }
}

export class ShareSessions {
  readonly #sessions = new Map<string, ShareSession>();
  readonly #budget: StateBudget;
  readonly #hasReserve: boolean;
  readonly #onEnded: (session: ShareSession) => void;

  /**
   * `budget` limits the number of share sessions. If `hasReserve` is true, each client application may still open a few more once that
   * limit is reached, so that one application cannot lock out the others. Otherwise every new session is rejected at the limit, as in
   * Kafka.
   */
  constructor(budget: StateBudget, hasReserve: boolean, onEnded: (session: ShareSession) => void) {
    this.#budget = budget;
    this.#hasReserve = hasReserve;
    this.#onEnded = onEnded;
  }

  get size(): number {
    return this.#sessions.size;
  }

  list(): Iterable<ShareSession> {
    return this.#sessions.values();
  }

  find(groupId: string, memberId: string): ShareSession | undefined {
    return this.#sessions.get(keyOf({ groupId, memberId }));
  }

  /**
   * Finds or creates the member's share session for a request, and checks the request's session epoch. OPENING_EPOCH empties an existing
   * session, and the member keeps its acquired records. After CLOSING_EPOCH the caller must call `end`.
   */
  enter(
    groupId: string,
    memberId: string,
    epoch: number,
    { principal, closed }: SessionClient,
    owner = UNKNOWN_OWNER,
  ): ShareSession | SessionRefusal {
    const key = keyOf({ groupId, memberId });
    let session = this.#sessions.get(key);
    if (closed.aborted || (session !== undefined && session.principal !== principal)) return "no-session";
    if (session === undefined) {
      if (epoch !== OPENING_EPOCH) return "no-session";
      if (this.#hasReserve ? !this.#budget.hasRoom(owner, 1) : this.#budget.isFull) {
        this.#budget.noteRejected(owner);
        return "too-many";
      }
      session = new ShareSession(groupId, memberId, principal, (ended) => this.end(ended));
      session.owner = owner;
      this.#budget.add(owner, 1, 1);
      this.#sessions.set(key, session);
    } else if (epoch === OPENING_EPOCH) session.clear();
    else if (epoch !== CLOSING_EPOCH && epoch !== session.epoch) return "wrong-epoch";
    if (epoch !== CLOSING_EPOCH) session.epoch = nextSessionEpoch(epoch);
    this.#pass(session, closed);
    return session;
  }

  end(session: ShareSession): void {
    if (this.#sessions.get(keyOf(session)) !== session) return;
    this.#sessions.delete(keyOf(session));
    this.#budget.add(session.owner, -1, -1);
    this.#pass(session, undefined);
    this.#onEnded(session);
    session.clear();
  }

  #pass(session: ShareSession, connection: AbortSignal | undefined): void {
    session.turn += 1;
    session.waiting?.finish();
    session.waiting = undefined;
    if (session.connection === connection) return;
    session.connection?.removeEventListener("abort", session.onClosed);
    connection?.addEventListener("abort", session.onClosed);
    session.connection = connection;
  }
}

function keyOf({ groupId, memberId }: { readonly groupId: string; readonly memberId: string }): string {
  return `${memberId.length}:${memberId}${groupId}`;
}
