/** Code snippets that query an Iceberg table in DuckDB, PyIceberg and Spark. Words in capitals are placeholders for secrets. */
import type { TableReading } from "../../protocol/tables/table-calls.ts";
import type { TableDetail, TableFields } from "../../protocol/tables/table-report.ts";

interface TableAddress extends Omit<TableReading, "outside">, Pick<TableFields, "namespace" | "name"> {
  /** The catalog's URI, without `/v1`. */
  readonly uri: string;
  readonly warehouse?: string | undefined;
}

export interface ReaderLines {
  readonly duckdb: string;
  readonly pyiceberg: string;
  readonly spark: string;
}

const SPARK_RUNTIME = "org.apache.iceberg:iceberg-spark-runtime-4.1_2.13:1.12.0";
/** The Iceberg module that Spark needs, by the URL scheme of a table's location. */
const SPARK_STORE_MODULES: Readonly<Record<string, string>> = {
  s3: "aws-bundle",
  gs: "gcp-bundle",
  abfss: "azure-bundle",
  oss: "aws-bundle",
};
/**
 * Maps the URL scheme of a table's location to the SQL statement that gives DuckDB the credentials for that store. `s3` has no entry,
 * because its statement is built from the bucket's settings.
 */
const DUCKDB_SECRETS: Readonly<Record<string, string>> = {
  gs: "CREATE SECRET (TYPE gcs, KEY_ID 'HMAC_KEY', SECRET 'HMAC_SECRET');",
  abfss: "CREATE SECRET (TYPE azure, PROVIDER credential_chain);",
};
const DUCKDB_ENDPOINT_TYPES: Readonly<Record<string, string>> = { glue: "glue", s3tables: "s3_tables" };

type Properties = Readonly<Record<string, string | undefined>>;

const toSql = (text: string): string => `'${text.replaceAll("'", "''")}'`;
const toShell = (text: string): string => (/^[\w.:/=,@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);
const listSet = (properties: Properties) => Object.entries(properties).filter((entry): entry is [string, string] => entry[1] !== undefined);
const toOptions = (options: Properties): string[] => listSet(options).map(([name, value]) => `${name} ${toSql(value)}`);
const isInOss = ({ scheme }: TableAddress): boolean => scheme === "oss";
const findAwsRegion = (uri: string): string | undefined => /\.([a-z]{2}(?:-[a-z]+)+-\d+)\./.exec(uri)?.[1];

/**
 * Writes the snippets for one table. `consoleUrl` is where query engines reach a broker's HTTP listener. It is not used with an external
 * catalog.
 */
export function writeReaderLines(
  { namespace, name, detail }: Pick<TableFields, "namespace" | "name"> & { readonly detail?: Pick<TableDetail, "location"> | null },
  reading: TableReading,
  consoleUrl: string,
): ReaderLines {
  // An external catalog chooses the object store for each table, so the scheme then comes from the table's location.
  const scheme = reading.scheme ?? Object.keys(SPARK_STORE_MODULES).find((known) => detail?.location?.startsWith(`${known}://`)) ?? "s3";
  const table = { ...reading, namespace, name, scheme, ...(reading.outside ?? { uri: `${consoleUrl.replace(/\/$/, "")}/iceberg` }) };
  return { duckdb: writeDuckDb(table), pyiceberg: writePyIceberg(table), spark: writeSpark(table) };
}

/**
 * Returns the example SELECT statement for a table. A name is quoted, with the character `mark`, only if it begins with a digit. Other
 * names need no quotes, because they have only letters, digits and `_`, and after a dot even SQL keywords are read as names.
 */
function writeSelect({ namespace, name }: TableAddress, mark: string): string {
  const parts = [namespace, name].map((part) => (/^\d/.test(part) ? mark + part + mark : part));
  return `SELECT * FROM weir.${parts.join(".")} LIMIT 10`;
}

function writeDuckDb(table: TableAddress): string {
  if (isInOss(table)) return "-- DuckDB 1.5 cannot read files at oss:// locations. Use PyIceberg or Spark.";
  const { uri, warehouse = "", login, files, scheme = "s3" } = table;
  const signed = login.kind === "sigv4" ? { "s3.region": findAwsRegion(uri) } : undefined;
  const bucket = typeof files === "string" ? signed : files;
  const delegation = typeof files === "string" ? undefined : "none";
  const options = toOptions({ ENDPOINT: uri, ...describeDuckDbLogin(table), ACCESS_DELEGATION_MODE: delegation });
  return [
    ...(bucket === undefined ? [] : [DUCKDB_SECRETS[scheme] ?? `CREATE SECRET (TYPE s3, ${listSecretOptions(bucket).join(", ")});`]),
    `ATTACH ${toSql(warehouse)} AS weir (TYPE iceberg, ${options.join(", ")});`,
    `${writeSelect(table, '"')};`,
  ].join("\n");
}

function listSecretOptions(bucket: Properties): string[] {
  const endpoint = bucket["s3.endpoint"];
  const place = { REGION: bucket["s3.region"], URL_STYLE: bucket["s3.path-style-access"] === "true" ? "path" : undefined };
  if (endpoint === undefined) return ["PROVIDER credential_chain", ...toOptions(place)];
  const keys = { KEY_ID: "ACCESS_KEY", SECRET: "SECRET_KEY", ENDPOINT: endpoint.replace(/^https?:\/\/|\/+$/g, "") };
  return [...toOptions({ ...keys, ...place }), ...(endpoint.startsWith("http:") ? ["USE_SSL false"] : [])];
}

function describeDuckDbLogin({ uri, login }: TableAddress): Properties {
  const ownServer = `${uri}/v1/oauth/tokens`;
  switch (login.kind) {
    case "none":
      return { AUTHORIZATION_TYPE: "none" };
    case "token":
      return { TOKEN: "TOKEN" };
    case "password":
      return { CLIENT_ID: login.user ?? "USER", CLIENT_SECRET: "PASSWORD", OAUTH2_SERVER_URI: ownServer };
    case "oauth2":
      return {
        CLIENT_ID: "CLIENT_ID",
        CLIENT_SECRET: "SECRET",
        OAUTH2_SERVER_URI: login.uri ?? ownServer,
        OAUTH2_SCOPE: login.scope ?? "catalog",
      };
    case "sigv4": {
      const type = DUCKDB_ENDPOINT_TYPES[login.signingName ?? ""];
      return type === undefined ? { AUTHORIZATION_TYPE: "sigv4" } : { ENDPOINT: undefined, ENDPOINT_TYPE: type };
    }
  }
}

/**
 * Builds the catalog properties for Python and Java. Those clients learn where the bucket is from the catalog, and take its credentials
 * from their own environment.
 */
function describeCatalog({ uri, warehouse, login }: TableAddress): Properties {
  const catalog = { type: "rest", uri, warehouse };
  switch (login.kind) {
    case "none":
      return catalog;
    case "token":
      return { ...catalog, token: "TOKEN" };
    case "password":
      return { ...catalog, credential: `${login.user ?? "USER"}:PASSWORD`, "oauth2-server-uri": `${uri}/v1/oauth/tokens` };
    case "oauth2":
      return { ...catalog, credential: "CLIENT_ID:SECRET", "oauth2-server-uri": login.uri ?? `${uri}/v1/oauth/tokens`, scope: login.scope };
    case "sigv4":
      return {
        ...catalog,
        "rest.sigv4-enabled": "true",
        "rest.signing-name": login.signingName,
        "rest.signing-region": findAwsRegion(uri),
      };
  }
}

function writePyIceberg(table: TableAddress): string {
  const properties = listSet(describeCatalog(table));
  const pairs = properties.map((pair) => `    ${pair.map((text) => JSON.stringify(text)).join(": ")},`);
  const words = properties.map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  const hasPlainNames = properties.every(([name]) => /^\w+$/.test(name));
  return [
    "from pyiceberg.catalog import load_catalog",
    `catalog = load_catalog("weir", ${hasPlainNames ? words.join(", ") : ["**{", ...pairs, "}"].join("\n")})`,
    `print(catalog.load_table("${table.namespace}.${table.name}").scan(limit=10).to_arrow())`,
  ].join("\n");
}

function writeSpark(table: TableAddress): string {
  const delegation = table.files === "vended" ? "vended-credentials" : undefined;
  // For Alibaba Cloud OSS, Iceberg's S3FileIO is set explicitly. It can read OSS through the S3 API, but is not the default for oss://
  // locations.
  const fileIo = isInOss(table) ? "org.apache.iceberg.aws.s3.S3FileIO" : undefined;
  const properties = listSet({ ...describeCatalog(table), "io-impl": fileIo, "header.X-Iceberg-Access-Delegation": delegation });
  const module = table.files === "folder" ? undefined : SPARK_STORE_MODULES[table.scheme ?? "s3"];
  return [
    `spark-sql --packages ${SPARK_RUNTIME}${module === undefined ? "" : `,org.apache.iceberg:iceberg-${module}:1.12.0`}`,
    "--conf spark.sql.catalog.weir=org.apache.iceberg.spark.SparkCatalog",
    ...properties.map(([name, value]) => `--conf ${toShell(`spark.sql.catalog.weir.${name}=${value}`)}`),
    `-e ${toShell(writeSelect(table, "`"))}`,
  ].join(" \\\n  ");
}
