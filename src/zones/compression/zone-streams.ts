/**
 * Compresses the streams between brokers of different zones, because clouds bill those bytes (docs/decisions/0077). The protocols on the
 * streams do not notice it.
 *
 * Such a stream consists of pieces (`pieces.ts`). Whether a piece is compressed is decided for each piece. So an open WAL replica follows
 * when the first tenant is created, or the last one is deleted.
 */

import type { ConnectionEvents } from "../../base/transport.ts";
import type { Config } from "../../config/config.ts";
import { getZonePrice } from "../../config/zones/zone-bucket-prices.ts";
import type { ClusterImage } from "../../metadata/image.ts";
import type { PeerNetwork } from "../../peer/peer-network.ts";
import type { StreamCountFields } from "../../protocol/cost-report.ts";
import type { TenantLookup } from "../../security/tenant-lookup.ts";
import type { Logger, Metrics } from "../../telemetry/telemetry.ts";
import { CompressedConnection, type CompressedConnectionOptions } from "./compressed-connection.ts";
import { LoopAllowance, type LoopAllowanceOptions } from "./loop-allowance.ts";
import type { PieceTools } from "./pieces.ts";
import { SentShare, type SentShareOptions } from "./sent-share.ts";

export interface ZoneStreamsOptions
  extends PieceTools,
    Pick<LoopAllowanceOptions, "processor">,
    Pick<CompressedConnectionOptions, "clock">,
    Pick<SentShareOptions, "storeUsage"> {
  readonly config: Pick<Config, "rack" | "get" | "getNumber" | "isSet" | "objectStore">;
  readonly metadata: { readonly image: ClusterImage };
  readonly tenants: Pick<TenantLookup, "hasTenants">;
  readonly peers: StreamPeers;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export type StreamPeers = Pick<PeerNetwork, "openStream" | "onStream" | "getState">;

/** The streams of one protocol, which are compressed where that saves money. */
export interface CompressedStreams extends StreamPeers {
  /** What this broker has written to those streams that consist of pieces. */
  readonly counts: Readonly<StreamCountFields>;
  /** Returns the share of their bytes that these streams send, or would send (`sent-share.ts`). */
  readonly getSentShare: () => number;
  /** Returns the share that these streams send now. It is 1 unless a stream of pieces carries records. */
  readonly getMeasuredShare: () => number;
  /** Must return false while the records take another way, and the streams carry only messages about them. */
  carriesRecords: () => boolean;
}

/** The first byte of a stream that consists of pieces: "w" for a WAL replica, and "l" for a relay's lane. */
const FIRST_BYTES = { wal: 0x77, relay: 0x6c } as const;

type StreamKind = keyof typeof FIRST_BYTES;

export class ZoneStreams {
  readonly wal: CompressedStreams;
  readonly relay: CompressedStreams;
  readonly #options: ZoneStreamsOptions;
  readonly #allowance: LoopAllowance;
  readonly #mode: string;
  #judged = { slot: -1, isCompressing: false };

  constructor(options: ZoneStreamsOptions) {
    const { config } = options;
    this.#options = options;
    this.#allowance = new LoopAllowance(options);
    this.#mode = config.rack === undefined || getZonePrice(config) === 0 ? "off" : config.get("zone.compression");
    this.wal = this.#makeStreams("wal");
    this.relay = this.#makeStreams("relay");
  }

  /** A WAL's commits mix the records of tenants, so the sizes of its pieces could tell one about another's. A lane keeps them apart. */
  #isCompressing(kind: StreamKind): boolean {
    if (kind === "relay") return this.#mode !== "off";
    const { image } = this.#options.metadata;
    if (image.slot !== this.#judged.slot) {
      const isCompressing = this.#mode === "on" || (this.#mode === "auto" && !this.#options.tenants.hasTenants());
      this.#judged = { slot: image.slot, isCompressing };
    }
    return this.#judged.isCompressing;
  }

  #usesPieces(peerId: number): boolean {
    const { config, metadata } = this.#options;
    const zone = metadata.image.getBroker(peerId)?.rack;
    return this.#mode !== "off" && zone !== undefined && zone !== config.rack;
  }

  #makeStreams(kind: StreamKind): CompressedStreams {
    const { peers, logger, metrics } = this.#options;
    const counts = { bytes: 0, sentBytes: 0 };
    // A relay with `zone.compression=off` opens a plain stream, on which this broker cannot compress its responses either.
    let plainCount = 0;
    const share = new SentShare({ ...this.#options, isCompressing: () => this.#isCompressing(kind) && plainCount === 0 });
    const countPlain = (events: ConnectionEvents): ConnectionEvents => {
      plainCount += 1;
      const ended = (): void => {
        plainCount -= 1;
        events.ended();
      };
      return { data: (chunk) => events.data(chunk), drained: () => events.drained(), ended };
    };
    const labels = { kind };
    const content = metrics.counter(
      "weir_zone_stream_bytes_total",
      "Bytes that this broker has written to brokers in other zones, before compression: for its WAL's replica (`wal`), and for relayed clients (`relay`).",
      labels,
    );
    const sent = metrics.counter("weir_zone_stream_sent_bytes_total", "`weir_zone_stream_bytes_total` after compression.", labels);
    const onWritten = (contentBytes: number, sentBytes: number): void => {
      counts.bytes += contentBytes;
      counts.sentBytes += sentBytes;
      content.add(contentBytes);
      sent.add(sentBytes);
      if (streams.carriesRecords()) share.note(contentBytes, sentBytes);
    };
    const makeConnection = (peer: number, isCounted: boolean): CompressedConnection =>
      new CompressedConnection({
        ...this.#options,
        takeTurn: (bytes) => this.#isCompressing(kind) && this.#allowance.take(bytes),
        onWritten: isCounted ? onWritten : () => {},
        onDamaged: (reason) =>
          logger.warn("peer.stream-damaged", `a stream with broker ${peer} was closed, because it has delivered ${reason}`, { peer, kind }),
      });
    const streams: CompressedStreams = {
      counts,
      carriesRecords: () => true,
      getSentShare: () => share.get(),
      getMeasuredShare: () => share.getMeasured() ?? 1,
      getState: (nodeId) => peers.getState(nodeId),
      openStream: (nodeId, events) =>
        this.#usesPieces(nodeId)
          ? makeConnection(nodeId, true).open((outer) => peers.openStream(nodeId, outer), FIRST_BYTES[kind], events)
          : peers.openStream(nodeId, events),
      onStream(handler, firstByte) {
        peers.onStream(kind === "wal" ? handler : (nodeId, connection) => countPlain(handler(nodeId, connection)), firstByte);
        // A holder only confirms commits. Its messages would distort the share of this broker's own replica.
        const accept = (nodeId: number) => makeConnection(nodeId, kind !== "wal");
        peers.onStream((nodeId, outer) => accept(nodeId).accept(outer, (inner) => handler(nodeId, inner)), FIRST_BYTES[kind]);
      },
    };
    return streams;
  }
}
