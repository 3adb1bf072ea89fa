/**
 * Remembers the credentials, the region and the certificate authorities that a process last read from the cloud vendors' files and
 * services. The files may later be deleted or half written. Object stores that are opened later, and child processes, then fall back on the
 * remembered values. These values include secrets. This file must not load the AWS SDK.
 */
import type { Credentials } from "./s3-credentials.ts";

export interface S3Access {
  /** The trusted certificate authorities as PEM, if `AWS_CA_BUNDLE` is set. */
  authorities?: string | undefined;
  credentials?: Credentials;
  /** The name of the source in the AWS default chain that has given `credentials`. */
  source?: string;
  /** The AWS profile to use. It overrides `AWS_PROFILE` and any access keys in the environment. */
  readonly profile?: string | undefined;
  /** The AWS region that the SDK's default lookup has found. It is saved here so that later S3 clients do not look it up again. */
  region?: string;
  /** The content of Google's credential file. */
  googleFile?: Readonly<Record<string, unknown>>;
}
