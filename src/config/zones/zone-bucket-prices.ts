/** The setting `cost.zone.buckets`. */
import { EXPRESS_PRICES, type ZoneBucketPrices } from "../../objectstore/store-usage.ts";
import { badValue, splitList } from "../values.ts";

const FIELDS = new Map<string, keyof ZoneBucketPrices>([
  ["put", "writes"],
  ["get", "reads"],
  ["written", "writtenGb"],
  ["read", "readGb"],
  ["crossed", "crossedGb"],
]);

/** A price that is not named is that of S3 Express One Zone. Throws Trouble "config-bad-value". */
export function parseZoneBucketPrices(text: string, source = "the configuration"): ZoneBucketPrices {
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
  return { ...EXPRESS_PRICES, ...prices };
}
