/** AWS's STS on loopback, for AssumeRoleWithWebIdentity. It knows its sessions, so that a stand-in for S3 can judge a request's key. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { refusal, type SeenRequest, xml } from "../fake-s3.ts";
import { TemporaryFolder } from "../temporary.ts";

export const ROLE_ARN = "arn:aws:iam::123456789012:role/brokers";

/** Keeps the AWS default chain from finding anything on this machine. */
export const NO_AWS_SOURCE = {
  AWS_ACCESS_KEY_ID: "",
  AWS_SECRET_ACCESS_KEY: "",
  AWS_PROFILE: "",
  AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
  AWS_CONFIG_FILE: "/dev/null",
  AWS_ROLE_ARN: "",
  AWS_CONTAINER_CREDENTIALS_FULL_URI: "",
  AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: "",
  AWS_EC2_METADATA_DISABLED: "true",
};

export const stsRefusal = (status: number, code: string): Response =>
  xml(status, `<ErrorResponse><Error><Code>${code}</Code><Message>${code}</Message></Error></ErrorResponse>`);

export class AwsSts implements AsyncDisposable {
  lifetimeMs = 3_600_000;
  requestCount = 0;
  /** Responds instead of the service, unless it gives undefined. */
  intercept: () => Response | Promise<Response> | undefined = () => undefined;
  readonly #folder = new TemporaryFolder("sts");
  readonly #endsMs = new Map<string, number>();
  #revoked = new Set<string>();
  readonly #server = Bun.serve({ hostname: "127.0.0.1", port: 0, idleTimeout: 0, fetch: () => this.#serve() });

  constructor() {
    writeFileSync(join(this.#folder.path, "token"), "pod-token");
  }

  get environment(): Record<string, string> {
    const role = { AWS_ROLE_ARN: ROLE_ARN, AWS_WEB_IDENTITY_TOKEN_FILE: join(this.#folder.path, "token") };
    return { ...NO_AWS_SOURCE, ...role, AWS_REGION: "eu-central-1", AWS_ENDPOINT_URL_STS: this.#server.url.origin };
  }

  /** Returns the XML of a new session's credentials. */
  issue(lifetimeMs: number): string {
    const [key, endMs] = [`ASIA${1000 + this.#endsMs.size}`, Date.now() + lifetimeMs];
    this.#endsMs.set(key, endMs);
    const keys = `<AccessKeyId>${key}</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>token-${key}</SessionToken>`;
    return `<Credentials>${keys}<Expiration>${new Date(endMs).toISOString()}</Expiration></Credentials>`;
  }

  /** Denies all sessions that exist now, as IAM's "Revoke active sessions" does. */
  revoke(): void {
    this.#revoked = new Set(this.#endsMs.keys());
  }

  /** Returns S3's rejection of the request's credentials, or undefined if they are valid. It also serves CreateSession. */
  readonly judge = ({ headers, query }: SeenRequest): Response | undefined => {
    const key = /Credential=(\w+)/.exec(headers.get("authorization") ?? "")?.[1] ?? "";
    if ((this.#endsMs.get(key) ?? 0) <= Date.now()) return refusal(400, "ExpiredToken");
    if (this.#revoked.has(key)) return refusal(403, "AccessDenied");
    if (!query.has("session")) return undefined;
    return xml(200, `<CreateSessionResult>${this.issue(Math.min(300_000, this.lifetimeMs))}</CreateSessionResult>`);
  };

  async [Symbol.asyncDispose](): Promise<void> {
    void this.#server.stop(true);
    this.#folder[Symbol.dispose]();
  }

  #serve(): Response | Promise<Response> {
    this.requestCount++;
    const action = "AssumeRoleWithWebIdentity";
    return (
      this.intercept() ??
      xml(200, `<${action}Response><${action}Result>${this.issue(this.lifetimeMs)}</${action}Result></${action}Response>`)
    );
  }
}
