/**
 * Validates an OAuth token (JWT, RFC 7519) by signature, issuer, audience and expiry, and returns its user. Accepts what Kafka's
 * BrokerJwtValidator accepts.
 */
import { decodeJwt, decodeProtectedHeader, errors, type JWTPayload, type JWTVerifyOptions, jwtVerify } from "jose";
import type { Clock } from "../../base/clock.ts";
import { messageOf, Trouble } from "../../base/trouble.ts";
import type { OAuthConfig } from "../../config/security/oauth-settings.ts";
import type { Logger } from "../../telemetry/telemetry.ts";
import { tryReadServiceAccount } from "./service-account.ts";
import type { SigningKeys } from "./signing-keys.ts";
import { admitGroups, readGroups } from "./token-groups.ts";

/** Only public-key algorithms are accepted, because whoever can verify a token must not be able to create one. */
const ALGORITHMS = "RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA Ed25519".split(" ");

export type TokenVerdict =
  | {
      readonly kind: "valid";
      readonly user: string;
      readonly groups?: readonly string[] | undefined;
      readonly expiresAtMs: number;
      /** The OAuth client id, if the token belongs to that client's service account and not to a person. */
      readonly serviceAccount?: string | undefined;
    }
  | {
      readonly kind: "refused";
      /** Why the token was refused. It is one of a few fixed texts, and goes to the log and to the client. */
      readonly reason: string;
      /** The user is set only if the token's signature is valid. */
      readonly user?: string | undefined;
      /** True if the failure is not the client's, because the issuer's key cannot be used. Another token would not help then. */
      readonly isOurFault?: boolean;
    }
  /** The token may be valid, but the broker lacks the key to check it. The same token may be accepted later. */
  | { readonly kind: "undecided"; readonly reason: string };

export interface TokenCheckerOptions {
  readonly config: OAuthConfig;
  readonly keys: Pick<SigningKeys, "find" | "lookForNewKeys" | "mayLackKeyOf">;
  readonly groupClaims: readonly string[];
  readonly clock: Clock;
  readonly logger: Logger;
}

export class TokenChecker {
  readonly #options: TokenCheckerOptions;

  constructor(options: TokenCheckerOptions) {
    this.#options = options;
  }

  async check(token: string): Promise<TokenVerdict> {
    const { config, clock, groupClaims, logger } = this.#options;
    const { issuer, audiences, clockSkewSeconds } = config;
    const nowMs = clock.wallMs();
    try {
      const payload = await this.#verify(token, {
        algorithms: ALGORITHMS,
        requiredClaims: ["exp", "iat"],
        clockTolerance: clockSkewSeconds,
        currentDate: new Date(nowMs),
        ...(issuer === undefined ? {} : { issuer }),
        ...(audiences.length === 0 ? {} : { audience: [...audiences] }),
      });
      const user = this.#readUser(payload);
      if (user === undefined) return { kind: "refused", reason: "the token does not name a user (sasl.oauthbearer.sub.claim.name)" };
      const groups = admitGroups(`User:${user}`, readGroups([payload], groupClaims), logger);
      const expiresAtMs = (payload.exp ?? 0) * 1000;
      // If the token has expired, and is accepted only within the clock skew tolerance, the session lasts until that tolerance ends.
      // Otherwise the client would at once re-authenticate with the same token.
      return {
        kind: "valid",
        user,
        groups,
        serviceAccount: tryReadServiceAccount(payload),
        expiresAtMs: expiresAtMs > nowMs ? expiresAtMs : expiresAtMs + clockSkewSeconds * 1000,
      };
    } catch (error) {
      if (error instanceof Trouble) return { kind: "undecided", reason: error.message };
      // An error that does not come from the JWT library means that the runtime cannot use the issuer's key, for example because it is too
      // short.
      if (!(error instanceof errors.JOSEError)) {
        return { kind: "refused", reason: `the token's key cannot be used: ${messageOf(error)}`, isOurFault: true };
      }
      if (this.#mayHaveUnreadKey(token, error, nowMs)) return { kind: "undecided", reason: "the token's key could not be read yet" };
      const isSigned = error instanceof errors.JWTClaimValidationFailed || error instanceof errors.JWTExpired;
      return { kind: "refused", reason: describeRefusal(error), user: isSigned ? this.#readUser(error.payload) : undefined };
    }
  }

  /**
   * Returns whether the token may have failed only because its key is newer than the broker's keys. For example, the broker reloads them at
   * 12:00:00, and the issuer signs with a new key from 12:00:10. The next reload is allowed at 12:00:30, so until then such a token is not
   * rejected for good. The claims are not verified here, and only decide how the login fails.
   */
  #mayHaveUnreadKey(token: string, error: errors.JOSEError, checkedAtMs: number): boolean {
    const { config, keys } = this.#options;
    if (!(error instanceof errors.JWKSNoMatchingKey || failsWithoutKeyId(token, error))) return false;
    const { iss, iat } = tryDecodeClaims(token) ?? {};
    if (typeof iat !== "number" || (config.issuer !== undefined && iss !== config.issuer)) return false;
    return keys.mayLackKeyOf(Math.min((iat + 1 + config.clockSkewSeconds) * 1000, checkedAtMs));
  }

  /**
   * Verifies a token. If it has no key id (`kid`) and no known key fits its signature, the issuer's keys are reloaded, because it may have
   * been signed with a new one.
   */
  async #verify(token: string, options: JWTVerifyOptions): Promise<JWTPayload> {
    try {
      return await this.#verifyWithEachKey(token, options);
    } catch (error) {
      if (!failsWithoutKeyId(token, error) || !(await this.#options.keys.lookForNewKeys())) throw error;
      return this.#verifyWithEachKey(token, options);
    }
  }

  /**
   * Verifies a token with each key that may have signed it. There are several if the token has no key id (`kid`), or if keys share one. The
   * claims are checked only once a signature is valid.
   */
  async #verifyWithEachKey(token: string, options: JWTVerifyOptions): Promise<JWTPayload> {
    try {
      return (await jwtVerify(token, this.#options.keys.find, options)).payload;
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
      for await (const key of error) {
        try {
          return (await jwtVerify(token, key, options)).payload;
        } catch (failure) {
          // After a wrong signature the next key is tried. The same applies to a TypeError, which means that this key is unusable, for
          // example because it is too short.
          if (!(failure instanceof errors.JWSSignatureVerificationFailed || failure instanceof TypeError)) throw failure;
        }
      }
      throw new errors.JWSSignatureVerificationFailed();
    }
  }

  #readUser(payload: JWTPayload): string | undefined {
    const value = payload[this.#options.config.userClaim];
    return typeof value === "string" && value.trim() !== "" ? value.trim() : undefined;
  }
}

function failsWithoutKeyId(token: string, error: unknown): boolean {
  return error instanceof errors.JWSSignatureVerificationFailed && decodeProtectedHeader(token).kid === undefined;
}

function tryDecodeClaims(token: string): JWTPayload | undefined {
  try {
    return decodeJwt(token);
  } catch {
    return undefined;
  }
}

const CLAIM_REASONS: Readonly<Record<string, string>> = {
  iss: "the token is from another issuer (sasl.oauthbearer.expected.issuer)",
  aud: "the token is for another audience (sasl.oauthbearer.expected.audience)",
  nbf: "the token is not valid yet",
};

const REASONS: Readonly<Record<string, string>> = {
  ERR_JWT_EXPIRED: "the token has expired",
  ERR_JOSE_ALG_NOT_ALLOWED: "the token is unsigned, or signed with a shared secret",
  ERR_JWKS_NO_MATCHING_KEY: "the issuer has no such key as the token names",
  ERR_JWS_SIGNATURE_VERIFICATION_FAILED: "the token's signature is wrong",
};

function describeRefusal(error: errors.JOSEError): string {
  if (error instanceof errors.JWTClaimValidationFailed)
    return CLAIM_REASONS[error.claim] ?? "the token lacks a claim (exp and iat are needed)";
  return REASONS[error.code] ?? "the token is not a valid JWT";
}
