/**
 * The AWS default credential chain. The first of these sources that is configured gives the credentials:
 *
 * 1. AWS_ACCESS_KEY_ID, unless AWS_PROFILE is set
 * 2. a profile in the shared files, with keys, a role, SSO or a `credential_process`
 * 3. a web identity, as with IAM roles for service accounts
 * 4. a container's endpoint, as with ECS and EKS Pod Identity
 * 5. the instance metadata service
 *
 * Each source is the SDK's provider. The SDK's `defaultProvider` has the same order, but does not say which source has failed or why.
 * A provider is created for each request, so that it caches nothing. `http/renewed-credentials.ts` bridges a source's outage instead.
 */
import { fromEnv } from "@aws-sdk/credential-provider-env";
import { type Environment, readProcessEnvironment } from "../../base/system/process-environment.ts";
import { escapeControls } from "../../base/trouble.ts";
import { type CredentialSource, isPassingStatus, SourceError, UNTRUSTED_SOURCE_REMEDY } from "../http/credential-source.ts";
import { describeError } from "../troubles.ts";
import type { S3Access } from "./s3-access.ts";
import type { Credentials } from "./s3-credentials.ts";
import { S3HttpHandler } from "./s3-http.ts";
import { recallAuthorities, UNTRUSTED_STORE_REMEDY } from "./s3-trust.ts";

interface Link {
  readonly name: string;
  /** Advice for the operator if this source of credentials rejects the request. */
  readonly remedy: string;
  /**
   * Returns whether an error only means that this source of credentials does not exist here, so that the next source is tried. It is needed
   * for sources whose existence no environment variable shows, such as a profile or the instance metadata service.
   */
  isAbsent?(error: unknown): boolean;
  ask(context: never): Promise<Credentials & { readonly originalExpiration?: Date }>;
}

const GIVE_CREDENTIALS =
  "Give them as the AWS default chain takes them: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile, or an instance role.";
const REACH_STS =
  "Check that this service can be reached from here. In a private subnet, STS needs a VPC endpoint of its own or a NAT gateway.";
const INSTANCE = "the instance metadata service";
const REQUEST_TIMEOUT_MS = 8_000;
const SILENT = { debug() {}, info() {}, warn() {}, error() {} };
/** Matches the errors of AWS STS that have status 400 but are temporary, and should be retried. */
const PASSING = /^(?:Throttling|RequestLimitExceeded|IDPCommunicationError)/;
const NO_PROCESS = /^Profile .* (?:did not contain credential_process|could not be found)/;

/** Returns whether the error means that a profile, or its source profile, is missing or has no credentials. */
const isUnresolved = (error: unknown): boolean => quote(error).startsWith("Could not resolve credentials");

/** Gives the requests to STS and SSO a deadline, which the SDK does not. */
class TimedHandler extends S3HttpHandler {
  override handle(request: Parameters<S3HttpHandler["handle"]>[0]): ReturnType<S3HttpHandler["handle"]> {
    return super.handle(request, { abortSignal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
  }
}

export class AwsChain implements CredentialSource<Credentials> {
  readonly id: string;
  readonly #given: Credentials | undefined;
  readonly #access: S3Access;
  /** The name of the credential source that is being asked or was asked last. `#identity` describes the access key that it has returned. */
  #name = "the AWS default chain";
  #identity = "";

  /**
   * If `given` has credentials, they are used instead of the AWS default chain. Throws an error with the code "tls-bad-certificate" if the
   * file in `AWS_CA_BUNDLE` cannot be used.
   */
  constructor(given?: Credentials, access: S3Access = {}) {
    this.id = given === undefined ? `aws ${access.profile ?? ""}` : "given";
    this.#given = given;
    this.#access = access;
    if (given === undefined) recallAuthorities(access);
    else this.#name = "the given keys";
  }

  describe(): string {
    return this.#name + this.#identity;
  }

  recall(): Credentials | undefined {
    return this.#given ?? this.#access.credentials;
  }

  /** `context` is what the SDK passes to a provider. It has the region for STS. Rejects with a SourceError. */
  async ask(context: unknown): Promise<Credentials> {
    if (this.#given !== undefined) return this.#given;
    const misses: string[] = [];
    let ofProfile: SourceError | undefined;
    for (const link of listLinks(readProcessEnvironment(), this.#access)) {
      [this.#name, this.#identity] = [link.name, ""];
      try {
        // When the instance metadata service is down, the AWS SDK extends the expiry of the expired credentials. That would hide the
        // outage, so the original expiry is restored.
        const { originalExpiration, ...found } = await link.ask(context as never);
        this.#access.credentials = originalExpiration === undefined ? found : { ...found, expiration: originalExpiration };
        this.#access.source = link.name;
        const account = found.accountId === undefined ? "" : ` of the account ${found.accountId}`;
        this.#identity = `, with the access key ...${escapeControls(found.accessKeyId.slice(-4) + account)}`;
        return this.#access.credentials;
      } catch (error) {
        if (link.isAbsent?.(error) !== true) throw toSourceError(link, error);
        // Like the AWS SDK, this loop tries the next credential source even if the AWS profile exists but has failed. The profile's error
        // is saved, and is reported if no later source exists.
        if (misses.length === 0 && !isUnresolved(error)) ofProfile = toSourceError(link, error);
        // If the AWS profile has given credentials before and fails now, do not try the remaining sources. They would switch the process to
        // the machine's identity, which has other permissions.
        if (ofProfile !== undefined && this.#access.source === link.name) break;
        misses.push(`${link.name}: ${quote(error)}`);
      }
    }
    throw ofProfile ?? new SourceError("missing", `the AWS default chain has none (${misses.join("; ")})`, GIVE_CREDENTIALS);
  }
}

function listLinks(environment: Environment, access: S3Access): readonly Link[] {
  const { AWS_PROFILE, AWS_ROLE_ARN, AWS_WEB_IDENTITY_TOKEN_FILE, AWS_EC2_METADATA_DISABLED } = environment;
  const init = { ignoreCache: true, clientConfig: { requestHandler: new TimedHandler(recallAuthorities(access)), maxAttempts: 1 } };
  const profile = access.profile ?? (AWS_PROFILE || "default");
  const ofProfile: Link = {
    name: `the AWS profile ${escapeControls(profile)}`,
    remedy: "Check the profile in AWS's shared files. Its role must trust its source identity, and SSO needs `aws sso login`.",
    async ask(context) {
      try {
        return await (await import("@aws-sdk/credential-provider-ini")).fromIni({ ...init, profile })(context);
      } catch (error) {
        if (!isUnresolved(error)) throw error;
        // The SDK has found no credentials in the profile, so its `credential_process` is tried. A profile can have one in addition to a
        // role whose source profile has no keys. aws-vault sets profiles up like that.
        const { fromProcess } = await import("@aws-sdk/credential-provider-process");
        return fromProcess({ ...init, profile })(context).catch((ofProcess: unknown) => {
          throw NO_PROCESS.test(quote(ofProcess)) ? error : ofProcess;
        });
      }
    },
  };
  // A mistyped `--profile` must not fall back to the machine's identity.
  if (access.profile !== undefined) return [ofProfile];
  if (!AWS_PROFILE && environment.AWS_ACCESS_KEY_ID && environment.AWS_SECRET_ACCESS_KEY)
    return [{ name: "AWS_ACCESS_KEY_ID", remedy: GIVE_CREDENTIALS, ask: fromEnv() }];
  const first = { ...ofProfile, isAbsent: (error: unknown) => (error as { tryNextLink?: boolean }).tryNextLink === true };
  if (AWS_ROLE_ARN && AWS_WEB_IDENTITY_TOKEN_FILE) {
    const webIdentity: Link = {
      name: `STS, for the web identity in AWS_WEB_IDENTITY_TOKEN_FILE and the role ${escapeControls(AWS_ROLE_ARN)}`,
      remedy:
        "Check the token file, and allow sts:AssumeRoleWithWebIdentity in the role's trust policy for this OIDC provider, namespace and service account.",
      ask: async (context) => (await import("@aws-sdk/credential-provider-web-identity")).fromTokenFile(init)(context),
    };
    return [first, webIdentity];
  }
  const variable = ["RELATIVE", "FULL"].map((kind) => `AWS_CONTAINER_CREDENTIALS_${kind}_URI`).find((name) => environment[name]);
  if (variable !== undefined) {
    const container: Link = {
      name: `the container's endpoint in ${variable}`,
      remedy: "Check the task's role or the pod identity association, and that the role trusts ecs-tasks or pods.eks.",
      ask: async () => (await import("@aws-sdk/credential-provider-http")).fromHttp({ maxRetries: 0 })(),
    };
    return [first, container];
  }
  if (AWS_EC2_METADATA_DISABLED && AWS_EC2_METADATA_DISABLED !== "false") return [first];
  const instance: Link = {
    name: INSTANCE,
    remedy: "Attach an IAM role to the instance. In a container, the hop limit of the metadata service must be 2.",
    // Outside EC2 there is no instance metadata service, so a failure normally means that this source does not exist. It counts as an
    // outage only if this process has received credentials from the service before.
    isAbsent: () => access.source !== INSTANCE,
    ask: async () => (await import("@smithy/credential-provider-imds")).fromInstanceMetadata({ logger: SILENT })(),
  };
  return [first, instance];
}

/** Returns whether the error is from one of the SDK's clients, which is STS or SSO. */
const isFromService = (error: unknown): boolean => error instanceof Error && "$metadata" in error;

function toSourceError({ name, remedy }: Link, error: unknown): SourceError {
  const said = quote(error);
  const message = `${name} gave no credentials: ${said}`;
  const { $metadata, statusCode, syscall, path } = error as NodeJS.ErrnoException & {
    readonly $metadata?: { readonly httpStatusCode?: number };
    readonly statusCode?: number;
  };
  // The AWS SDK's credential providers for containers and EC2 instances sometimes give the HTTP status only in the error's message.
  const status = $metadata?.httpStatusCode ?? statusCode ?? Number(/responded with status: (\d+)/.exec(said)?.[1] ?? 0);
  if (isPassingStatus(status) || PASSING.test(said) || (status > 0 && status < 400)) return new SourceError("unavailable", message);
  if (status > 0) return new SourceError("denied", message, remedy);
  if (syscall === "open" && path !== undefined) return new SourceError("missing", message, remedy);
  const reach = isFromService(error) ? REACH_STS : undefined;
  if (/TimeoutError/.test(said)) return new SourceError("timeout", message, reach);
  if (/certificate/i.test(said))
    return new SourceError("unreachable", message, isFromService(error) ? UNTRUSTED_STORE_REMEDY : UNTRUSTED_SOURCE_REMEDY);
  if (isFromService(error) || /\bE(?:CONN|HOST|NET|NOTFOUND|AI_)|socket (?:hang|conn)|unable to connect/i.test(said))
    return new SourceError("unreachable", message, reach);
  return new SourceError("missing", message, remedy);
}

/**
 * Returns an error's message in a form that is safe to log. It keeps only the first line, and replaces JSON syntax errors and the command
 * line of a `credential_process`. All of that omitted text could contain secrets.
 */
function quote(error: unknown): string {
  if (error instanceof SyntaxError) return "the response is not JSON";
  const { Message: more } = error as { Message?: unknown };
  const [line = ""] = describeError(error)
    .replace(/^CredentialsProviderError: /, "")
    .replace(/Command failed.*/, "its credential_process has failed")
    .split("\n");
  return escapeControls((typeof more === "string" && !line.includes(more) ? `${line} ${more}` : line).slice(0, 400));
}
