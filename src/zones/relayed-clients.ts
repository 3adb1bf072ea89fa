/** What the server and the handlers need to know of relays (decision 0092). `routes/` and `lanes/` implement it. */
import type { ByteSource } from "../base/byte-source.ts";
import type { ConnectionEvents, TransportConnection } from "../base/transport.ts";
import type { TopicView } from "../metadata/cluster-metadata.ts";
import type { PartitionLog } from "../partition/partition-log.ts";
import type { RecordsSlice } from "../storage/types.ts";
import type { ZoneClient } from "./client-zones.ts";

/** Whether relayed records cross zones over the network, or through the bucket. */
export type RelayedWay = "lane" | "bucket";

/** The leader's read of one partition for a Fetch response. */
export interface FetchedRecords {
  readonly topic: TopicView | undefined;
  readonly log: PartitionLog | undefined;
  readonly slice: RecordsSlice | undefined;
  /** True if the records were not in the WAL's memory. */
  readonly isCold: boolean;
}

/** The socket of a client whose bytes a relay copies. `remoteAddress` and `peerSubject` are the client's. */
export interface RelayedSocket extends TransportConnection {
  readonly relayId: number;
  readonly listenerName: string;
  readonly isTls: boolean;
  /** True once the client has left. */
  readonly isGone: boolean;
  /** Begins to deliver the client's bytes. */
  start(events: RelayedEvents): void;
  /** Is called when the client may send requests. `tenant` is "" for a user outside tenants. */
  noteLogin(tenant: string): void;
  /** Is called for each appended batch. Returns the way that it has come. */
  noteProduced(topic: TopicView): RelayedWay;
  /** Is called with the partitions of a Fetch response before it is written. Returns the way that each one's records will take. */
  planFetched(reads: readonly FetchedRecords[]): readonly RelayedWay[];
  /** Like `write`, for the bytes of `source` from `from` on. Returns undefined if they are not in memory. */
  writeRecords(source: ByteSource, from: number): number | undefined;
}

export interface RelayedEvents extends ConnectionEvents {
  /** Closes the connection after the open responses. */
  drain?(): void;
  /** Drops the requests that have not begun. It is called if the lane is lost, because the client then sends them again. */
  terminate?(): void;
}

/**
 * The steps that turn a connection away. Its Produce responses ask for a `pause`, because Java and kafka-python reverse their retries. Its
 * batches are appended until `reject` after the change of the address. A later one could be stored while its client leaves for the new
 * address. The `close` counts from the connection's first request after the change. For a connection that was opened after the change,
 * `reject` does too.
 */
export const TURN_AWAY_MS = { reject: 200, close: 700, pause: 800 } as const;

/** The two steps in which a stopping relay loses its clients. */
export interface RelayDrain {
  /** The busy ones have had the time to change their addresses. A hand-over of partitions would delay the steps of `TURN_AWAY_MS`. */
  readonly whenChanged: Promise<void>;
  /** All have left. The broker must not leave the cluster before that, because the owners then end its lanes. */
  readonly whenLeft: Promise<void>;
}

export interface AddressedConnection {
  readonly listenerName: string;
  readonly host: string;
  readonly clientId: string | null;
  /** When it was accepted, by the monotonic clock. */
  readonly openedMs: number;
  readonly relayed: Pick<RelayedSocket, "relayId"> | undefined;
}

export interface ClientAddresses {
  /** Returns the relay's address at which this client reaches the broker `nodeId`, or undefined if it uses that broker's own address. */
  find(nodeId: number, client: ZoneClient): { readonly host: string; readonly port: number } | undefined;
  /** Returns true while the address of `nodeId` has changed for this client, and `find` still gives the former one. */
  isChanging(nodeId: number, client: ZoneClient): boolean;
  /** Is called when FindCoordinator has found `nodeId`. Returns true if the client must get an error, so that it forgets a former address. */
  mayBeStuck(nodeId: number, key: string, client: ZoneClient): boolean;
  /** Is called before a request begins. Returns true if the client must leave this connection for this broker's present address. */
  isOutdated(connection: AddressedConnection, request: "metadata" | "bound"): boolean;
  /** Returns when this broker's address has last changed for the client, by the monotonic clock. */
  getChangedMs(connection: AddressedConnection): number;
}
