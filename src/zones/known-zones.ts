/** The availability zones that metrics name: only those that have had a broker. Clients may name any zone, and labels must stay bounded. */
import type { ImageView } from "../metadata/cluster-metadata.ts";
import { UNKNOWN_ZONE } from "../protocol/cost-report.ts";

export class KnownZones {
  /** This broker's zone. If it is undefined, the broker counts no zone traffic. */
  readonly own: string | undefined;
  /** The cluster metadata, from which the brokers' zones are learned. It is set once the broker has read the metadata log at startup. */
  metadata: { readonly image: Pick<ImageView, "brokers" | "slot"> } | undefined;
  readonly #names = new Set<string>();
  #seenSlot = -1;

  constructor(rack: string | undefined) {
    this.own = rack === "" ? undefined : rack;
    if (this.own !== undefined) this.#names.add(this.own);
  }

  /** Returns the metric label for a zone: its name if a broker has ever been seen in it, and otherwise UNKNOWN_ZONE. */
  labelOf(zone: string | undefined): string {
    if (zone === undefined) return UNKNOWN_ZONE;
    if (!this.#names.has(zone)) this.#learn();
    return this.#names.has(zone) ? zone : UNKNOWN_ZONE;
  }

  findOfBroker(nodeId: number): string | undefined {
    this.#learn();
    return this.metadata?.image.brokers().find((broker) => broker.nodeId === nodeId)?.rack;
  }

  #learn(): void {
    const image = this.metadata?.image;
    if (image === undefined || image.slot === this.#seenSlot) return;
    this.#seenSlot = image.slot;
    for (const { rack } of image.brokers()) if (rack !== undefined && rack !== "") this.#names.add(rack);
  }
}
