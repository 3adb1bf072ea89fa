/**
 * The store for a bucket of Google Cloud Storage. It is an `HttpStore` with the GCS dialect, access tokens and a rate limiter for
 * deletions.
 */
import type { Environment } from "../../base/system/process-environment.ts";
import { makeCrc32cChecksum } from "../http/checksums.ts";
import { DeleteLimiter } from "../http/delete-limiter.ts";
import { HttpStore, type HttpStoreOptions } from "../http/http-store.ts";
import type { BodyParts } from "../kinds/store-kind.ts";
import type { GcsBucket } from "./gcs-bucket.ts";
import { type GcsCredentials, GcsDialect } from "./gcs-dialect.ts";
import { askToken, describeTokenSource, findTokenSource, type TokenSource } from "./gcs-tokens.ts";

export interface GcsStoreOptions extends Omit<HttpStoreOptions, "prefix">, Pick<BodyParts, "crc32c" | "s3Access"> {
  /** The environment variables, which determine where access tokens come from. */
  readonly environment: Environment;
  /** A Google access token that an external Iceberg catalog has issued. It replaces the environment's credentials, and is never renewed. */
  readonly token?: string | undefined;
}

/**
 * One rate limiter for deletions for each bucket. All `GcsStore` instances of a bucket share it, because the instance that writes WAL
 * objects sees the bucket's throttling, and another instance deletes those objects.
 */
const limiters = new WeakMap<GcsBucket, DeleteLimiter>();

export class GcsStore extends HttpStore<GcsCredentials> {
  /** Creates the store without sending a request. Throws the Trouble "store-bad-prefix" if the prefix is invalid. */
  constructor(named: GcsBucket, options: GcsStoreOptions) {
    const { clock, crc32c, environment, token, s3Access = {} } = options;
    const source = token === undefined ? findTokenSource(named, environment) : undefined;
    const dialect = new GcsDialect(named, {
      checksum: makeCrc32cChecksum(crc32c),
      limiter: limiters.getOrInsertComputed(named, () => new DeleteLimiter(clock)),
      askCredentials: async () => (source === undefined ? { token } : this.#askToken(source, { ...options, s3Access })),
      describeSource: () =>
        source === undefined
          ? token === undefined
            ? "none, because the endpoint is an emulator"
            : "the catalog"
          : describeTokenSource(source, s3Access.googleFile),
    });
    super(dialect, { ...options, prefix: named.prefix });
  }

  async #askToken(source: TokenSource, { clock, s3Access }: GcsStoreOptions): Promise<GcsCredentials> {
    const askedMs = clock.wallMs() + (this.clockSkewMs ?? 0);
    const { token, lifetimeMs } = await askToken(source, clock, s3Access);
    return { token, expiration: new Date(askedMs + lifetimeMs) };
  }
}
