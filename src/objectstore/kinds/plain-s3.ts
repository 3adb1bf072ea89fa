/**
 * Returns whether `store` is an `s3://` URL with only the options that every Weir release understands. The URL of a WAL's bucket is stored,
 * and a broker of an older release may have to parse it. So the list of options below must not grow when `s3://` gets more options.
 */
import { findUnknownOption, splitOptions } from "../../base/text/place-options.ts";

export function isPlainS3(store: string): boolean {
  return store.startsWith("s3://") && findUnknownOption(splitOptions(store), ["region", "endpoint", "pathStyle"]) === undefined;
}
