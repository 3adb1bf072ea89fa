/**
 * The options of an `s3://` URL that add headers to requests, because a bucket policy may demand such headers. They are named like the AWS
 * CLI's flags. Two URLs that differ only in these options name the same bucket. This file must not import the AWS SDK, which is loaded on
 * demand.
 */

export const HEADER_OPTIONS = ["acl", "expectedBucketOwner", "sse", "sseKmsKeyId"] as const;
type Name = (typeof HEADER_OPTIONS)[number];

/**
 * The values of the `s3://` URL options that add request headers. Each is validated, so it is safe in a URL's query and in an HTTP header.
 */
export type HeaderOptions = Readonly<Partial<Record<Name, string>>>;
export type HeaderList = readonly (readonly [name: string, value: string])[];

const RULES: Readonly<Record<Name, { readonly header: string; readonly values: RegExp; readonly form: string }>> = {
  // Only these two canned ACLs are allowed. Others, such as public-read, would let strangers read the topics' records.
  acl: { header: "x-amz-acl", values: /^(?:bucket-owner-full-control|private)$/, form: "bucket-owner-full-control or private" },
  expectedBucketOwner: { header: "x-amz-expected-bucket-owner", values: /^\d{12}$/, form: "as an account id of 12 digits" },
  sse: { header: "x-amz-server-side-encryption", values: /^(?:AES256|aws:kms(?::dsse)?)$/, form: "AES256, aws:kms or aws:kms:dsse" },
  sseKmsKeyId: { header: "x-amz-server-side-encryption-aws-kms-key-id", values: /^[\w:/.-]{1,2048}$/, form: "as the ARN of a KMS key" },
};

/**
 * Picks the options that add request headers, such as `sse` and `acl`, from all options of an `s3://` URL. Returns undefined if it has
 * none. Throws `fail(expected)` if one is invalid.
 */
export function parseHeaderOptions(
  all: ReadonlyMap<string, string>,
  isDirectory: boolean,
  fail: (expected: string) => Error,
): HeaderOptions | undefined {
  const entries = HEADER_OPTIONS.filter((name) => all.has(name)).map((name) => [name, all.get(name) ?? ""] as const);
  for (const [name, value] of entries) if (!RULES[name].values.test(value)) throw fail(`with ${name} ${RULES[name].form}`);
  const options: HeaderOptions = Object.fromEntries(entries);
  const { acl, sse = "", sseKmsKeyId } = options;
  if (sseKmsKeyId !== undefined && !sse.startsWith("aws:kms")) throw fail("with sse=aws:kms beside sseKmsKeyId");
  if (isDirectory && acl !== undefined) throw fail("without acl, which a directory bucket does not take");
  if (isDirectory && sse === "aws:kms:dsse") throw fail("without sse=aws:kms:dsse, which a directory bucket does not take");
  if (isDirectory && sse === "aws:kms" && sseKmsKeyId === undefined) throw fail("with sseKmsKeyId, which a directory bucket needs for KMS");
  return entries.length === 0 ? undefined : options;
}

const NAMES_BY_REQUEST = {
  put: HEADER_OPTIONS,
  // CreateSession carries the encryption headers. A directory bucket takes the encryption settings from the session, and checks its
  // policies against that request. A PUT may only repeat the same values.
  session: ["sse", "sseKmsKeyId"],
  // All other requests get no encryption headers, because S3 rejects a read that has one.
  other: ["expectedBucketOwner"],
} as const;

/** Lists the headers that the options add to a kind of request, in the order of their names. */
export function listOptionHeaders(options: HeaderOptions | undefined, request: keyof typeof NAMES_BY_REQUEST): HeaderList {
  return NAMES_BY_REQUEST[request].flatMap((name) => (options?.[name] === undefined ? [] : [[RULES[name].header, options[name]] as const]));
}

/** Returns the options as they are written in a URL, such as ["sse=AES256"]. */
export function renderHeaderOptions(options: HeaderOptions = {}): readonly string[] {
  return Object.entries(options).map(([name, value]) => `${name}=${value}`);
}
