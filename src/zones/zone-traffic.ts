/**
 * Counts the network bytes between each pair of availability zones. A broker counts both directions of its clients' connections, and of the
 * connections that it has opened to other brokers. So the sum over all brokers has each byte once.
 *
 * A connection's bytes are attributed to a zone only when the totals are read, or when the connection ends. By then a client has usually
 * revealed its zone, for example in its client id.
 */
import type { Clock } from "../base/clock.ts";
import type { ConnectionMeter, TransportConnection } from "../base/transport.ts";
import type { Config } from "../config/config.ts";
import { getExpressIntervalMs } from "../config/zones/zone-buckets.ts";
import type { ImageView } from "../metadata/cluster-metadata.ts";
import type { ZonePairFields } from "../protocol/cost-report.ts";
import type { Metrics } from "../telemetry/telemetry.ts";
import { ClientZones } from "./client-zones.ts";
import type { CompressedStreams } from "./compression/zone-streams.ts";
import { KnownZones } from "./known-zones.ts";
import { type ParcelEstimate, TopicTraffic } from "./topic-traffic.ts";
import { WireMeter } from "./wire-meter.ts";

type Kind = ZonePairFields["kind"];

/** The facts about a client connection from which its availability zone is determined. `clientId` and `rack` change as requests arrive. */
export interface MeteredClient {
  readonly listenerName: string;
  readonly host: string;
  readonly clientId: string | null;
  readonly rack: string | undefined;
}

interface OtherEnd {
  readonly kind: Kind;
  findZone(): string | undefined;
}

export class ZoneTraffic {
  readonly clientZones: ClientZones;
  readonly topics: TopicTraffic;
  /** The streams of this broker's WAL replica. They exist once the broker has registered. */
  walStreams: Pick<CompressedStreams, "counts" | "getSentShare"> | undefined;
  readonly #zones: KnownZones;
  readonly #open = new Map<WireMeter, OtherEnd>();
  /** The bytes sent and received, by the kind of connection and then by the zone of its other end. */
  readonly #totals: Record<Kind, Map<string, { sentBytes: number; receivedBytes: number }>> = { clients: new Map(), brokers: new Map() };
  #metadata: { readonly image: ImageView } | undefined;

  constructor(config: Config, { clock, metrics }: { readonly clock: Clock; readonly metrics: Metrics }, parcels: ParcelEstimate) {
    this.clientZones = new ClientZones(config);
    this.#zones = new KnownZones(config.rack);
    this.topics = new TopicTraffic({
      clock,
      zones: this.#zones,
      clientZones: this.clientZones,
      parcels,
      expressMs: getExpressIntervalMs(config),
      exists: (topicId) => this.#metadata?.image.getTopicById(topicId) !== undefined,
    });
    metrics.observedSeries(
      "weir_zone_bytes_total",
      "Bytes from one zone to another, or within one, on the connections of clients and on those that this broker has made to other brokers. They are the kernel's counts with TLS, plus 66 bytes of headers for each TCP segment and acknowledgement (86 with IPv6). Absent without broker.rack.",
      ["from", "to", "kind"],
      () => this.listPairs().map(({ bytes, ...labels }) => ({ labels, value: bytes })),
    );
  }

  /** This broker's zone. If it is undefined, the broker counts no zone traffic. */
  get ownZone(): string | undefined {
    return this.#zones.own;
  }

  /** Starts to use the cluster metadata. Before this call, only the broker's own zone is known. */
  follow(metadata: { readonly image: ImageView }): void {
    this.#metadata = metadata;
    this.#zones.metadata = metadata;
  }

  meterClient(connection: TransportConnection, client: MeteredClient): ConnectionMeter | undefined {
    const findZone = () => this.clientZones.find({ clientId: client.clientId, connection: client }, client.rack);
    return this.#meter(connection, { kind: "clients", findZone });
  }

  /**
   * Starts to count the bytes of a connection that this broker has opened to another broker. That broker's zone is cached, because it may
   * be removed from the cluster metadata before the connection ends.
   */
  readonly meterBroker = (connection: TransportConnection, nodeId: number): ConnectionMeter | undefined => {
    let zone = this.#zones.findOfBroker(nodeId);
    return this.#meter(connection, { kind: "brokers", findZone: () => (zone ??= this.#zones.findOfBroker(nodeId)) });
  };

  /** Lists the bytes of each zone pair since this process started. It makes one system call for each open connection. */
  listPairs(): readonly ZonePairFields[] {
    const own = this.#zones.own;
    if (own === undefined) return [];
    for (const [meter, other] of this.#open) this.#assign(meter, other);
    return (["clients", "brokers"] as const).flatMap((kind) =>
      [...this.#totals[kind]].flatMap(([zone, { sentBytes, receivedBytes }]) =>
        zone === own
          ? [{ from: own, to: own, kind, bytes: sentBytes + receivedBytes }]
          : [
              { from: own, to: zone, kind, bytes: sentBytes },
              { from: zone, to: own, kind, bytes: receivedBytes },
            ],
      ),
    );
  }

  #meter(connection: TransportConnection, other: OtherEnd): ConnectionMeter | undefined {
    if (this.#zones.own === undefined) return undefined;
    const meter: WireMeter = new WireMeter(connection, () => {
      if (this.#open.delete(meter)) this.#assign(meter, other);
    });
    this.#open.set(meter, other);
    return meter;
  }

  #assign(meter: WireMeter, { kind, findZone }: OtherEnd): void {
    const { sentBytes, receivedBytes } = meter.take();
    const zone = this.#zones.labelOf(findZone());
    const total = this.#totals[kind].getOrInsert(zone, { sentBytes: 0, receivedBytes: 0 });
    total.sentBytes += sentBytes;
    total.receivedBytes += receivedBytes;
  }
}
