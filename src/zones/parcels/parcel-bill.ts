/** What the temporary objects that carry records between zones (parcels) cost this broker. */
import { getZoneBucketPrices } from "../../config/zones/zone-bucket-prices.ts";
import type { StorePrices, ZoneBucketPrices } from "../../objectstore/store-usage.ts";
import { GIGABYTE } from "../../protocol/cost-report.ts";

export interface ParcelUse {
  readonly puts: number;
  readonly gets: number;
  readonly writtenBytes: number;
  /** The readers are in other zones than the bucket. */
  readonly readBytes: number;
}

export class ParcelBill {
  /** The dollars of the parcels that this broker has written and read since it started. */
  dollars = 0;
  readonly #inZone: ZoneBucketPrices;
  readonly #inCluster: ZoneBucketPrices;

  constructor(config: Parameters<typeof getZoneBucketPrices>[0], { writes, reads }: StorePrices) {
    this.#inZone = getZoneBucketPrices(config);
    this.#inCluster = { writes, reads, writtenGb: 0, readGb: 0, crossedGb: 0 };
  }

  price(isInZoneBucket: boolean, { puts, gets, writtenBytes, readBytes }: ParcelUse): number {
    const { writes, reads, writtenGb, readGb, crossedGb } = isInZoneBucket ? this.#inZone : this.#inCluster;
    return (puts * writes + gets * reads) / 1_000 + (writtenBytes * writtenGb + readBytes * (readGb + crossedGb)) / GIGABYTE;
  }

  addPut(isInZoneBucket: boolean, writtenBytes: number): void {
    this.dollars += this.price(isInZoneBucket, { puts: 1, gets: 0, writtenBytes, readBytes: 0 });
  }

  addGet(isInZoneBucket: boolean, readBytes: number): void {
    this.dollars += this.price(isInZoneBucket, { puts: 0, gets: 1, writtenBytes: 0, readBytes });
  }
}
