/** Each cloud's prices for traffic between zones and for zone buckets. The brokers are assumed to run in the cloud of the bucket. */
import { EXPRESS_PRICES, type ZoneBucketPrices } from "../store-usage.ts";

export interface Vendor {
  /** The name of its object store. */
  readonly service: string;
  /** Dollars for a GB between two zones of a region, for both ends together. */
  readonly zonePrice: number;
  /** The name of the request that deletes many keys. If it is absent, Weir deletes keys one by one. */
  readonly bulkDelete?: string;
  /** How reports spell `wal=bucket:`. */
  readonly walName: string;
  /** The prices of the vendor's single-zone buckets. They are absent if it has none that Weir can use. */
  readonly zoneBucketPrices?: ZoneBucketPrices;
}

export const AMAZON: Vendor = {
  service: "S3",
  zonePrice: 0.02,
  bulkDelete: "DeleteObjects",
  walName: "s3:",
  zoneBucketPrices: EXPRESS_PRICES,
};
/** Only the sender pays. */
export const GOOGLE: Vendor = { service: "Cloud Storage", walName: "bucket:", zonePrice: 0.01 };
export const AZURE: Vendor = { service: "Blob Storage", walName: "bucket:", zonePrice: 0 };
export const ALIBABA: Vendor = { service: "OSS", walName: "bucket:", zonePrice: 0, bulkDelete: "DeleteMultipleObjects" };
