/**
 * The broker's services that the console and the HTTP API use. `metadata` gives access to all cluster metadata without any ACL check, so
 * code that shows data from it must check the ACLs itself.
 */

import type { Clock } from "../base/clock.ts";
import type { Crc32c } from "../base/crc32c.ts";
import type { Jobs } from "../base/jobs.ts";
import type { Random } from "../base/random.ts";
import type { SendHttp } from "../base/web.ts";
import type { Config } from "../config/config.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import type { BlockCodecs } from "../protocol/compression.ts";
import type { RegistryPort } from "../registry/registry.ts";
import type { SchemaDecoder } from "../schema/schema-decoder.ts";
import type { Authorizer } from "../security/authorizer.ts";
import type { BuiltInCatalog } from "../table/catalog/built-in-catalog.ts";
import type { Logger, Metrics } from "../telemetry/telemetry.ts";
import type { UserClientsOptions } from "./users/user-clients.ts";

export interface ConsoleServices extends Pick<UserClientsOptions, "version" | "peers" | "accept"> {
  readonly commit: string;
  readonly config: Config;
  readonly clock: Clock;
  readonly random: Random;
  readonly sendHttp: SendHttp;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly crc32c: Crc32c;
  readonly blockCodecs: BlockCodecs;
  readonly jobs: Jobs;
  readonly metadata: ClusterMetadata;
  readonly authorizer: Authorizer;
  readonly registry: RegistryPort;
  getSchemaDecoder(): SchemaDecoder;
  /** Returns the built-in Iceberg catalog. The first call loads the code for Iceberg tables. */
  loadCatalog(): Promise<Pick<BuiltInCatalog, "readMetadataText" | "vendAccess">>;
  /** Reports a failed assertion, which ends the process. */
  readonly onBug: (error: unknown) => void;
}
