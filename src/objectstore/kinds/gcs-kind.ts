/** Registers `gs://` (Google Cloud Storage) as a kind of object store. */
import type { Clock } from "../../base/clock.ts";
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { GCS_FORM, type GcsBucket, parseGcsBucket } from "../gcs/gcs-bucket.ts";
import type { StorePrices } from "../store-usage.ts";
import type { StoreKind, StorePlace } from "./store-kind.ts";
import { GOOGLE } from "./vendors.ts";

/**
 * Google's prices for Standard storage in us-central1, in dollars for 1,000 requests and for a GB-month. Writes and listings are Class A
 * operations, and reads are Class B.
 */
const GCS_PRICES: StorePrices = { writes: 0.005, reads: 0.0004, storage: 0.02 };

export const GCS_KIND: StoreKind = {
  scheme: "gs://",
  form: GCS_FORM,
  parse: (rest, fail) => toGcsPlace(parseGcsBucket(rest, fail)),
};

/** Returns the `StorePlace` for a Cloud Storage bucket. It uses `token`, or by default Application Default Credentials. */
export function toGcsPlace(named: GcsBucket, token?: string): StorePlace {
  const { bucket, prefix, endpoint, userProject } = named;
  const name = prefix === "" ? `gs://${bucket}` : `gs://${bucket}/${prefix}`;
  const openReader = async (clock: Clock) => {
    const { GcsRuleReader } = await import("../gcs/gcs-rules.ts");
    return new GcsRuleReader(named, clock, readProcessEnvironment());
  };
  return {
    name,
    uri: name,
    server: endpoint === undefined ? undefined : new URL(endpoint).host,
    access: {
      ...(endpoint === undefined ? {} : { "gcs.service.host": endpoint }),
      ...(userProject === undefined ? {} : { "gcs.user-project": userProject }),
    },
    logDir: `gs://${bucket}/${prefix}`,
    keptIn: "region",
    vendor: GOOGLE,
    prices: GCS_PRICES,
    permissions: {
      put: "storage.objects.create",
      get: "storage.objects.get",
      list: "storage.objects.list",
      delete: "storage.objects.delete",
    },
    rules: { prefix, lifecyclePermission: "storage.buckets.get", versioningPermission: "storage.buckets.get", open: openReader },
    inspect: async (use, { clock }) => (await openReader(clock)).inspect(use),
    async open(parts) {
      const { GcsStore } = await import("../gcs/gcs-store.ts");
      return new GcsStore(named, { ...parts, environment: readProcessEnvironment(), token });
    },
    vendingSettings: {
      // Only this role may be given to table readers, because any other role might let them write.
      roles: /^roles\/storage\.objectViewer$/,
      roleForm: "roles/storage.objectViewer or empty, because the tables are in Cloud Storage",
      renewalProperty: "gcs.oauth2.refresh-credentials-endpoint",
    },
    async vend(request, { clock, s3Access }) {
      const { vendGcsCredentials } = await import("../gcs/gcs-vending.ts");
      return vendGcsCredentials(named, request, { clock, environment: readProcessEnvironment(), s3Access });
    },
  };
}
