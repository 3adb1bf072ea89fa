/** The metrics of the connections between brokers. */
import type { Counter, Histogram, Metrics } from "../telemetry/telemetry.ts";
import { PEER_CALL_KINDS, type PeerCallKind } from "./peer-call.ts";
import type { PeerState } from "./peer-network.ts";

const SECONDS_BUCKETS = [0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1, 3, 10];
/**
 * The values of the metric label `kind`, one for each kind of request between brokers. "moved" is not a request that any broker sends. Its
 * series are still exported, with the value 0, so that existing queries for it still match.
 */
const KIND_LABELS = [...PEER_CALL_KINDS, "moved"] as const;

export class PeerMetrics {
  readonly requestSeconds: Readonly<Record<PeerCallKind, Histogram>>;
  readonly failedRequests: Readonly<Record<PeerCallKind, Counter>>;
  readonly losses: Counter;
  readonly refusedConnections: Counter;

  constructor(metrics: Metrics, readStates: () => ReadonlyMap<number, PeerState>) {
    this.requestSeconds = forEachKind((kind) =>
      metrics.histogram("weir_peer_request_seconds", "Time until another broker responded to a request.", SECONDS_BUCKETS, { kind }),
    );
    this.failedRequests = forEachKind((kind) =>
      metrics.counter("weir_peer_request_failures_total", "Requests to other brokers that failed or timed out.", { kind }),
    );
    this.losses = metrics.counter(
      "weir_peer_losses_total",
      "Connections to other brokers that were lost and could not be restored at once.",
    );
    this.refusedConnections = metrics.counter(
      "weir_peer_refused_connections_total",
      "Connections to peer.listener that were rejected, because they did not come from a broker of this cluster.",
    );
    const declare = (name: string, help: string, read: (state: PeerState) => number): void =>
      metrics.observedSeries(name, help, ["node_id"], () =>
        Array.from(readStates(), ([nodeId, state]) => ({ labels: { node_id: String(nodeId) }, value: read(state) })),
      );
    declare("weir_peer_connected", "1 if this broker is connected to the other broker, else 0.", (state) => Number(state.isConnected));
    declare(
      "weir_peer_silent_seconds",
      "How long the other broker has not responded to a ping. 0: it responds.",
      (state) => state.silentMs / 1000,
    );
  }
}

function forEachKind<Made>(make: (kind: string) => Made): Readonly<Record<PeerCallKind, Made>> {
  return Object.fromEntries(KIND_LABELS.map((kind) => [kind, make(kind)])) as Record<PeerCallKind, Made>;
}
