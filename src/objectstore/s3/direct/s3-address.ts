/** Finds the URL to which the AWS SDK would send a request, and the region and service for which it would sign. No request is sent. */
import { PutObjectCommand, type S3Client } from "@aws-sdk/client-s3";
import type { SigningScope } from "./s3-signer.ts";

export interface S3Address extends SigningScope {
  /** The URL of the S3 endpoint, with only its scheme, host and port. */
  readonly url: URL;
  /** The value of the Host header. */
  readonly host: string;
  /** The part of the URL's path before an object's key. It includes the store's prefix. */
  readonly path: string;
}

interface SignedRequest {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number;
  readonly path: string;
  readonly query?: Readonly<Record<string, unknown>>;
  readonly headers: Readonly<Record<string, string | undefined>>;
}

const KEY = "address";
const SCOPE = /^AWS4-HMAC-SHA256 Credential=[^,]*\/\d{8}\/([^/,]+)\/([^/,]+)\/aws4_request,/;

/**
 * Finds the URL and the signing scope for a bucket by letting the AWS SDK build and sign a dummy PUT, which is not sent. Returns undefined
 * if that request has a form that Weir's own signer (`s3-signer.ts`) does not support. Rejects if no region or no credentials are found.
 */
export async function findAddress(client: S3Client, bucket: string, keyPrefix: string): Promise<S3Address | undefined> {
  const command = new PutObjectCommand({ Bucket: bucket, Key: keyPrefix + KEY, Body: new Uint8Array(0), ChecksumCRC32C: "AAAAAA==" });
  const signed = Promise.withResolvers<SignedRequest>();
  command.middlewareStack.add(
    () => async (args) => {
      signed.resolve(args.request as SignedRequest);
      return { output: { $metadata: {} }, response: { statusCode: 200, headers: {} } };
    },
    { step: "deserialize", name: "weirAddress", priority: "high" },
  );
  await client.send(command);
  const { protocol, hostname, port, path, query = {}, headers } = await signed.promise;
  const [, region, service] = SCOPE.exec(headers.authorization ?? "") ?? [];
  const isPlain = path.endsWith(`/${KEY}`) && Object.keys(query).every((name) => name === "x-id");
  if (region === undefined || service === undefined || headers.host === undefined || !isPlain) return undefined;
  const url = new URL(`${protocol}//${hostname}${port === undefined ? "" : `:${port}`}`);
  return { url, host: headers.host, path: path.slice(0, -KEY.length), region, service };
}
