/** What Weir has for Kafka's log directory: the object store, which all brokers share. So moving a replica to another directory has no meaning. */
import type { ObjectStoreConfig } from "../../config/config.ts";

export function nameLogDir(store: ObjectStoreConfig): string {
  switch (store.kind) {
    case "s3":
      return `s3://${store.bucket}/${store.prefix}`;
    case "file":
      return store.directory;
    case "memory":
      return "memory:";
  }
}
