/**
 * What the clients of share groups did and saw. `share-verdict.ts` judges it after the run, because answers arrive in any order.
 * Times are the simulator's. A broker has acted at some moment between a request's `sentMs` and its answer.
 */

/** A broker may round a deadline down. */
const TIMER_SLACK_MS = 2;

/** Kafka's numbers. */
export const Acknowledge = { GAP: 0, ACCEPT: 1, RELEASE: 2, REJECT: 3, RENEW: 4 } as const;
export type Acknowledge = (typeof Acknowledge)[keyof typeof Acknowledge];

/** One batch, or all batches of a transaction. */
export interface JobWrite {
  outcome: "unknown" | "committed" | "aborted";
  /** When its commit was first asked for. Without a transaction it is 0. */
  visibleMs: number;
}

/** A record that a writer has made. */
export interface Job {
  readonly id: number;
  readonly key: string;
  readonly value: string;
  readonly madeMs: number;
  /** The time in its header `weir.deliver-at`. Without one it is 0. */
  readonly dueMs: number;
  readonly write: JobWrite;
}

export class JobLog {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly isCompacted: boolean;
  /** Those whose offset a writer or a member has learned. */
  readonly jobs = new Map<number, Job>();
  /** By key: the id of the last job that was made. */
  readonly newest = new Map<string, number>();

  constructor(topic: string, topicId: string, partition: number, isCompacted: boolean) {
    this.topic = topic;
    this.topicId = topicId;
    this.partition = partition;
    this.isCompacted = isCompacted;
  }

  /** Log compaction may have removed it. */
  mayBeGone({ id, key, write }: Job): boolean {
    return this.isCompacted && (this.newest.get(key) !== id || write.outcome !== "committed");
  }
}

export interface ShareGroupRules {
  readonly groupId: string;
  readonly lockMs: number;
  readonly deliveryLimit: number;
  readonly isReadCommitted: boolean;
  readonly startsAtLatest: boolean;
  readonly isDelayed: boolean;
  readonly hasDeadLetters: boolean;
}

/** A share session, or one partition's time in it. */
export interface SessionSpan {
  /** It existed at this time or later. */
  confirmedMs: number;
  end: "session closed" | "connection lost" | undefined;
}

export interface Exchange {
  readonly sentMs: number;
  readonly answeredMs: number;
  /**
   * Names the process and leader epoch that owned the partition all the time. Undefined: the owner changed, or another broker was asked.
   */
  readonly tenure: string | undefined;
}

export interface Acknowledgement extends Exchange {
  readonly type: Acknowledge;
  /** "refused" has changed nothing. */
  readonly result: "done" | "refused" | "unknown";
}

export interface Delivery extends Exchange {
  readonly member: string;
  readonly count: number;
  /** False: the offset was acquired, and the answer had no record for it. */
  readonly hasRecord: boolean;
  readonly session: SessionSpan;
  /** The lock lasts at least until then. */
  expiresMs: number;
  /** Not a renewal. */
  acknowledgement?: Acknowledgement;
}

/** At `atMs` the group's start offset had reached `start`, and the log began at `logStart` or below. */
export interface Progress {
  readonly atMs: number;
  readonly start: number;
  readonly logStart: number;
}

/** A share-partition from one reset to the next. */
export class Round {
  /** Undefined: the first fetch decides. */
  readonly start: number | undefined;
  readonly deliveries = new Map<number, Delivery[]>();
  readonly progress: Progress[] = [];
  /** An owner that missed the reset delivers from its former window until a write is refused. */
  trustedFromMs: number;

  constructor(start: number | undefined, mayBeMissed = false) {
    this.start = start;
    this.trustedFromMs = mayBeMissed ? Number.POSITIVE_INFINITY : 0;
  }

  get reached(): number {
    return this.progress.at(-1)?.start ?? -1;
  }
}

/** One share-partition. */
export class Queue {
  readonly rules: ShareGroupRules;
  readonly log: JobLog;
  readonly rounds: Round[];
  /** When fetches were sent that got no answer. Each may have used up one delivery of any record. */
  readonly lostFetchesMs: number[] = [];
  /** Offsets that have a dead letter. */
  readonly letters = new Set<number>();

  constructor(rules: ShareGroupRules, log: JobLog) {
    this.rules = rules;
    this.log = log;
    this.rounds = [new Round(rules.startsAtLatest ? undefined : 0)];
  }

  get name(): string {
    return `${this.rules.groupId} on ${this.log.topic}-${this.log.partition}`;
  }

  get round(): Round {
    return this.rounds.at(-1)!;
  }

  deliver(offset: number, seen: Omit<Delivery, "expiresMs">): Delivery {
    const { deliveries, trustedFromMs } = this.round;
    const tenure = seen.sentMs < trustedFromMs ? undefined : seen.tenure;
    const delivery = { ...seen, tenure, expiresMs: this.#getDeadline(seen) };
    deliveries.set(offset, [...(deliveries.get(offset) ?? []), delivery]);
    return delivery;
  }

  acknowledge(delivery: Delivery, acknowledgement: Acknowledgement): void {
    const { type, result, answeredMs } = acknowledgement;
    if (type !== Acknowledge.RENEW) {
      delivery.acknowledgement = acknowledgement;
      if (result === "done") this.round.trustedFromMs = Math.min(this.round.trustedFromMs, answeredMs);
    } else if (result === "done" && wasHeld(delivery, acknowledgement)) delivery.expiresMs = this.#getDeadline(acknowledgement);
  }

  #getDeadline({ sentMs }: Exchange): number {
    return sentMs + this.rules.lockMs - TIMER_SLACK_MS;
  }
}

/** The member certainly had the lock when the owner took this request of the same share session. */
export function wasHeld(delivery: Delivery, { tenure, answeredMs }: Exchange): boolean {
  return tenure !== undefined && tenure === delivery.tenure && answeredMs < delivery.expiresMs;
}
