/** The prices of the low-latency bucket in each zone (`cost.zone.buckets`), and of traffic between zones. */
import { EXPRESS_PRICES, type ZoneBucketPrices } from "../../objectstore/store-usage.ts";
import type { Config } from "../config.ts";
import { findSideStore } from "../storage-urls.ts";
import { badValue, splitList } from "../values.ts";

const FIELDS = new Map<string, keyof ZoneBucketPrices>([
  ["put", "writes"],
  ["get", "reads"],
  ["written", "writtenGb"],
  ["read", "readGb"],
  ["crossed", "crossedGb"],
]);

/**
 * Returns the prices of the low-latency buckets in `zone.buckets`: their vendor's list prices, overridden by `cost.zone.buckets`. If no
 * such bucket is configured, the vendor of `object.store` is assumed.
 */
export function getZoneBucketPrices(config: Pick<Config, "get" | "isSet" | "objectStore" | "zoneBuckets">): ZoneBucketPrices {
  const { vendor, prices } = findSideStore(config.zoneBuckets[0]?.store ?? "", config.objectStore);
  const defaults = vendor.zoneBucketPrices ?? { writes: prices.writes, reads: prices.reads, writtenGb: 0, readGb: 0, crossedGb: 0 };
  return config.isSet("cost.zone.buckets") ? parseZoneBucketPrices(config.get("cost.zone.buckets"), undefined, defaults) : defaults;
}

/** `zone.price`, in dollars for a GB between two zones. */
export function getZonePrice(config: Pick<Config, "getNumber" | "isSet" | "objectStore">): number {
  return config.isSet("zone.price") ? config.getNumber("zone.price") : config.objectStore.vendor.zonePrice;
}

/** Parses `cost.zone.buckets`. A price that it does not name is taken from `defaults`. Throws Trouble "config-bad-value". */
export function parseZoneBucketPrices(text: string, source = "the configuration", defaults = EXPRESS_PRICES): ZoneBucketPrices {
  const prices: Partial<Record<keyof ZoneBucketPrices, number>> = {};
  for (const entry of splitList(text).filter((each) => each !== "")) {
    const [, name = "", dollars] = /^(\w+)\s*=\s*(\d{0,9}\.?\d{1,12})$/.exec(entry) ?? [];
    const field = FIELDS.get(name);
    if (field === undefined || field in prices) {
      const expected = `a list of NAME=DOLLARS, such as crossed=0.01, with each of ${[...FIELDS.keys()].join(", ")} at most once`;
      throw badValue("cost.zone.buckets", text, expected, source);
    }
    prices[field] = Number(dollars);
  }
  return { ...defaults, ...prices };
}
