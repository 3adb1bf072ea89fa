/** Signs requests to AWS services other than S3, with the SDK's signer and the credentials of the default chain. */
import { createHash, createHmac, type Hash, type Hmac } from "node:crypto";
import { SignatureV4 } from "@smithy/signature-v4";
import type { Clock } from "../../base/clock.ts";
import type { HttpRequest } from "../../base/web.ts";
import type { CredentialWatch } from "../credential-watch.ts";
import { RenewedCredentials } from "../http/renewed-credentials.ts";
import { AwsChain } from "./aws-chain.ts";
import type { S3Access } from "./s3-access.ts";
import type { Credentials } from "./s3-credentials.ts";
import { recallAuthorities } from "./s3-trust.ts";

export interface AwsSignerOptions {
  readonly service: string;
  readonly region: string;
  readonly access: S3Access;
  readonly clock: Clock;
  readonly watch?: CredentialWatch | undefined;
}

/** SHA-256 and its HMAC, with the interface that the SDK requires. */
class Sha256 {
  readonly #hash: Hash | Hmac;

  constructor(secret?: string | ArrayBuffer | ArrayBufferView) {
    this.#hash = secret === undefined ? createHash("sha256") : createHmac("sha256", secret as string | Uint8Array);
  }

  update(data: string | ArrayBuffer | ArrayBufferView): void {
    this.#hash.update(data as string | Uint8Array);
  }

  async digest(): Promise<Uint8Array> {
    return this.#hash.digest();
  }
}

export class AwsSigner {
  /** The trusted certificate authorities as PEM, or undefined if `AWS_CA_BUNDLE` is not set. */
  readonly authorities: string | undefined;
  readonly #credentials: RenewedCredentials<Credentials>;
  readonly #signer: SignatureV4;
  readonly #clock: Clock;

  /** Throws the Trouble "tls-bad-certificate" if the file in `AWS_CA_BUNDLE` cannot be used. */
  constructor({ service, region, access, clock, watch }: AwsSignerOptions) {
    this.authorities = recallAuthorities(access);
    this.#credentials = new RenewedCredentials(new AwsChain(undefined, access), clock, { watch });
    this.#signer = new SignatureV4({ service, region, credentials: this.#credentials.provide, sha256: Sha256 });
    this.#clock = clock;
  }

  /** Returns all headers of the signed request. Rejects with a SourceError if there are no credentials. */
  async sign({ url, method, headers, body }: Pick<HttpRequest, "url" | "method" | "headers" | "body">): Promise<Record<string, string>> {
    const { protocol, hostname, host, pathname: path, searchParams } = new URL(url);
    const request = { method, protocol, hostname, path, query: Object.fromEntries(searchParams), headers: { ...headers, host }, body };
    return (await this.#signer.sign(request, { signingDate: new Date(this.#clock.wallMs()) })).headers;
  }

  /** Records that AWS has rejected the current credentials, so that the next request tries to get newer ones from the default chain. */
  noteRefused(): void {
    this.#credentials.noteRefused(this.#credentials.generation);
  }

  noteAccepted(): void {
    this.#credentials.noteAccepted();
  }
}
