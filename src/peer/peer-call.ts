/**
 * The names of the calls (requests) between brokers. Each call is declared once, beside its handler, with its name and the types of its
 * request and reply. Both ends take their types from that declaration.
 *
 * Requests and replies are sent as JSON (`body-codec.ts`), and brokers of different releases talk to each other during a rolling upgrade.
 * So the names of their fields are part of the protocol, and a new field must be optional. `test/unit/peer/recorded-frames.test.ts`
 * compares every call with its recorded frames.
 */

export const PEER_CALL_KINDS = [
  "ping",
  "nudge",
  "controller",
  "markers",
  "verify",
  "review",
  "reassign",
  "status",
  "takeover",
  "relay",
  "survey",
  "work",
  "inflow",
  "averages",
  "give",
  "share",
  "balance",
  "share-owner",
  "share-state",
  "dead-letters",
  "registry",
  "link-status",
  "link-groups",
  "check",
  "link-report",
  "link-catch-up",
  "upload",
  "link-reach",
  "link-doubts",
  "resync",
  "lag-bounds",
  "lag-records",
  "find-transactions",
  "table-status",
  "table-job",
  "group-move",
  "dial",
  "lag-fetchers",
  "readiness",
  "missing-keys",
] as const;
export type PeerCallKind = (typeof PEER_CALL_KINDS)[number];

/**
 * Identifies a kind of request between brokers, and carries the types of its request and response for the compiler. At run time the value
 * is just the name of that kind, such as "ping".
 */
export type PeerCall<Request, Reply> = PeerCallKind & { readonly __signature: (request: Request) => Reply };

/** Handles one kind of request from another broker. It may reject with a Trouble, which that broker receives. Any other error is a bug. */
export type PeerHandler<Request = unknown, Reply = unknown> = (fromNodeId: number, request: Request) => Promise<Reply>;

export function peerCall<Request, Reply>(kind: PeerCallKind): PeerCall<Request, Reply> {
  return kind as PeerCall<Request, Reply>;
}

export interface Pulse {
  /** The sender's event-loop delay. It distinguishes a busy broker from a dead one. */
  readonly loopDelayMs: number;
}

export interface Ping extends Pulse {
  /**
   * Set if some broker has not answered the sender's previous ping. The receiver then pings all other brokers too, so that a failure is
   * noticed quickly (`ping-plan.ts`).
   */
  readonly isAlert?: true;
}

/** The latency of a broker's WAL volume, as `cluster/load/volume-watch.ts` measures it. */
export interface VolumePulse {
  /**
   * The median latency of the most recent writes to the broker's WAL volume. If `isSlow` is set, it is the median of the most recent slow
   * writes.
   */
  readonly writeMs: number;
  /** Set if the volume has been much slower than the other brokers' volumes for a minute. */
  readonly isSlow?: true;
}

export interface PulseAnswer extends Pulse {
  /**
   * Set if the sender cannot reach the object store or most other brokers. It is also set if the sender asks to be failed over, because it
   * is the only broker that cannot write to the store.
   */
  readonly isCutOff?: true;
  /** Set if the sender is stopping, and wants no partitions or WAL replicas. */
  readonly isDraining?: true;
  /** Set if the sender's network is saturated, or was recently. A saturated network loses pings too. */
  readonly isBusy?: true;
  /** The latency of the sender's WAL volume. */
  readonly volume?: VolumePulse;
}

/** The request with which brokers check that the others are alive. Unlike other requests, it is answered by `PeerNetwork` itself. */
export const PING = peerCall<Ping, PulseAnswer>("ping");
