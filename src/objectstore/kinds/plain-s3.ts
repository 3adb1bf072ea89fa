/** The `s3://` URLs that every release can open as a WAL's bucket. They are stored, so this syntax stays when `s3://` gets more options. */
import { findUnknownOption, splitOptions } from "../../base/text/place-options.ts";

export function isPlainS3(store: string): boolean {
  return store.startsWith("s3://") && findUnknownOption(splitOptions(store), ["region", "endpoint", "pathStyle"]) === undefined;
}
