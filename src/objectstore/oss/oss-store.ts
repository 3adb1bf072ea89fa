/**
 * The object store client for a bucket of Alibaba Cloud's OSS.
 *
 * If the bucket has versioning, even suspended, OSS lets a create-if-absent PUT overwrite an object. So if the response to such a PUT has a
 * version id, `createOnce` rejects instead of reporting "created". All later calls of `createOnce` reject without sending anything, because
 * OSS cannot turn versioning off again.
 */
import type { Clock } from "../../base/clock.ts";
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { HttpStore, type HttpStoreOptions } from "../http/http-store.ts";
import type { PutResult, StoreCallOptions } from "../object-store.ts";
import { storeTrouble } from "../troubles.ts";
import type { OssBucket } from "./oss-bucket.ts";
import { askOssKeys, describeOssSource, ECS_METADATA_URL, type OssKeys } from "./oss-credentials.ts";
import { OssDialect } from "./oss-dialect.ts";

export const VERSIONING_REMEDY =
  "Stop all brokers, and copy the objects to an OSS bucket that has never had versioning. Suspending it does not help.";

/** Creates the dialect for an OSS bucket. It uses `keys`, or by default the credentials that the environment names. */
export function makeOssDialect(place: OssBucket, keys: OssKeys | undefined, clock: Clock): OssDialect {
  const ask = async () => keys ?? askOssKeys(place, { environment: readProcessEnvironment(), metadataUrl: ECS_METADATA_URL, clock });
  return new OssDialect(place, ask, clock, keys === undefined ? describeOssSource(readProcessEnvironment()) : undefined);
}

export class OssStore extends HttpStore<OssKeys> {
  readonly #dialect: OssDialect;

  constructor(dialect: OssDialect, options: HttpStoreOptions) {
    super(dialect, options);
    this.#dialect = dialect;
  }

  get isVersioned(): boolean {
    return this.#dialect.hasSeenVersion;
  }

  override async createOnce(key: string, bytes: Uint8Array, options?: StoreCallOptions): Promise<PutResult> {
    this.#refuseVersions(key);
    const result = await super.createOnce(key, bytes, options);
    this.#refuseVersions(key);
    return result;
  }

  #refuseVersions(key: string): void {
    if (!this.#dialect.hasSeenVersion) return;
    const detail = "the bucket has versioning, with which x-oss-forbid-overwrite has no effect";
    throw storeTrouble("store-no-conditional-writes", {
      store: this.description,
      operation: "createOnce",
      key,
      detail,
      remedy: VERSIONING_REMEDY,
    });
  }
}
