/** Each cloud's prices for traffic between zones and for zone buckets. The brokers are assumed to run in the cloud of the bucket. */
import { EXPRESS_PRICES, type ZoneBucketPrices } from "../store-usage.ts";

export interface Vendor {
  /** The product name of the vendor's object store, such as "S3". */
  readonly service: string;
  /** Dollars for a GB between two zones of a region, for both ends together. */
  readonly zonePrice: number;
  /** The name of the request that deletes many keys. If it is absent, Weir deletes keys one by one. */
  readonly bulkDelete?: string;
  /** How reports show the `wal` setting of a broker whose WAL is in the cluster's own bucket at this vendor: "s3:" or "bucket:". */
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
/** On Google Cloud, only the sender pays for traffic between zones. */
export const GOOGLE: Vendor = { service: "Cloud Storage", walName: "bucket:", zonePrice: 0.01 };
export const AZURE: Vendor = { service: "Blob Storage", walName: "bucket:", zonePrice: 0 };
export const ALIBABA: Vendor = { service: "OSS", walName: "bucket:", zonePrice: 0, bulkDelete: "DeleteMultipleObjects" };
