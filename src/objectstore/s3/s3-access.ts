/**
 * What a process has last read from the vendors' files and services. Its later stores and its child processes fall back on it, because
 * those files may be deleted or half written by then. It holds secrets. This file must not load the SDK.
 */
import type { Credentials } from "./s3-credentials.ts";

export interface S3Access {
  /** From `AWS_CA_BUNDLE`, as PEM. */
  authorities?: string | undefined;
  credentials?: Credentials;
  /** It takes the place of `AWS_PROFILE`, and of keys in the environment. */
  readonly profile?: string | undefined;
  /** The region from the AWS default chain. It is not looked up again. */
  region?: string;
  /** The content of Google's credential file. */
  googleFile?: Readonly<Record<string, unknown>>;
}
