/** Declares the broker's settings for Iceberg tables. `read-table-config.ts` validates their combinations. */
import { ours } from "../setting.ts";

const MEBIBYTE = 1024 ** 2;

export const TABLE_SETTINGS = [
  ours(
    "table.store",
    "string",
    null,
    "Where the Iceberg tables of the built-in catalog are, in the syntax of `object.store`. Set the same value on all brokers. Default: `tables/` below `object.store`.",
  ),
  ours("table.namespace", "string", "kafka", "The namespace of all tables in their catalog. Set the same value on all brokers."),
  ours(
    "table.workers",
    "int",
    null,
    "Maximum number of child processes that convert records to Parquet at the same time. They run only while there is work. Default: half of the cores, as far as they fit into a quarter of the memory limit, and at least 1.",
    { min: 1, max: 256 },
  ),
  ours(
    "table.worker.memory.bytes",
    "size",
    String(512 * MEBIBYTE),
    "Memory of one such process. A record that needs more becomes an error row. In a container, leave this much for each worker beside the broker's own memory.",
    { min: 256 * MEBIBYTE },
    "low",
  ),
  ours(
    "table.hold.ms",
    "long",
    "604800000",
    "Retention and log compaction wait at most this long for a table that lacks the records. 0: they do not wait.",
    { min: 0 },
  ),
  ours(
    "table.credentials.role",
    "string",
    "",
    "Lets the built-in catalog vend credentials that can only read one table's folder. For S3 it is the ARN of an IAM role that the brokers assume. For Cloud Storage it is roles/storage.objectViewer. Empty: readers use their own credentials.",
  ),
  ours(
    "table.catalog.uri",
    "string",
    "",
    "URL of an external Iceberg REST catalog, without /v1. It chooses where tables are stored. Set the same value on all brokers. Empty: the built-in catalog.",
  ),
  ours("table.catalog.warehouse", "string", "", "The warehouse in that catalog, if it has several."),
  ours(
    "table.catalog.auth",
    "string",
    "none",
    "How brokers authenticate to that catalog. bearer: with a fixed token. oauth2: with client credentials. sigv4: with the AWS default chain.",
    { values: ["none", "bearer", "oauth2", "sigv4"], ignoreCase: true },
  ),
  ours(
    "table.catalog.credential",
    "password",
    null,
    "The token for bearer, or CLIENT_ID:SECRET for oauth2. `config.providers` reads it from a file.",
  ),
  ours("table.catalog.oauth2.uri", "string", "", "Where tokens are issued. Empty: at the catalog's /v1/oauth/tokens.", {}, "low"),
  ours("table.catalog.oauth2.scope", "string", "", "The scope that brokers request. Empty: catalog.", {}, "low"),
  ours("table.catalog.signing.name", "string", "", "The service that sigv4 signs for, such as glue or s3tables.", {}, "low"),
  ours(
    "table.catalog.maintains",
    "boolean",
    "false",
    "Set it if that catalog merges and deletes files itself, as S3 Tables does. Weir then merges only manifests, and deletes no file.",
  ),
] as const;
