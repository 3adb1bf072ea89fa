/**
 * The credentials that sign S3 requests. `http/renewed-credentials.ts` renews them, because the SDK would cache credentials without an
 * expiry for ever.
 */
export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly expiration?: Date;
  readonly accountId?: string;
}
