/**
 * The cookie of single sign-on. It holds first the random values of a login that has begun, and then the session. No broker stores either.
 *
 * A *logout ticket* has the same form, and holds the provider's ID token. The console's pages store it, and send it only to log out. It is
 * no cookie, because nginx by default rejects a response with more than 4 KiB of headers, and the session can need most of that.
 *
 *   value    "~", then in base64url: nonce (12 bytes), JSON by AES-256-GCM, tag (16 bytes)
 *
 * The key derives from the client's secret, so a new secret ends all sessions, and whoever reads the bucket cannot make a cookie.
 */
import { createCipheriv, hkdfSync } from "node:crypto";
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import type { OidcSettings } from "../../config/security/oidc-settings.ts";
import { CIPHER, NONCE_BYTES, tryDecrypt } from "../access/session-cookies.ts";
import type { Attempt } from "./openid-provider.ts";

/** The cipher's associated data. Cookies of 0.7.0 lack it. They are rejected, because their logouts were not stored. */
const PURPOSE = "console";

export interface SsoCookie {
  readonly endsAtMs: number;
  readonly attempt?: Attempt;
  readonly user?: string;
  /** The group names without "Group:". */
  readonly groups?: readonly string[];
  readonly hasUnknownGroups?: boolean;
  /** Only a logout ticket has this. */
  readonly logout?: { readonly user: string; readonly idToken: string | undefined };
}

export class SsoCookies {
  readonly #key: Uint8Array;
  readonly #world: { readonly clock: Clock; readonly random: Random };

  constructor(
    { issuer, clientId, clientSecret, userClaim }: OidcSettings,
    clusterId: string,
    world: { readonly clock: Clock; readonly random: Random },
  ) {
    const salt = JSON.stringify([clusterId, issuer, clientId, userClaim]);
    this.#key = new Uint8Array(hkdfSync("sha256", clientSecret, salt, "weir console cookie", 32));
    this.#world = world;
  }

  seal(content: SsoCookie): string {
    const nonce = this.#world.random.fillBytes(new Uint8Array(NONCE_BYTES));
    const cipher = createCipheriv(CIPHER, this.#key, nonce);
    cipher.setAAD(Buffer.from(PURPOSE));
    return `~${Buffer.concat([nonce, cipher.update(JSON.stringify(content)), cipher.final(), cipher.getAuthTag()]).toString("base64url")}`;
  }

  /** Decrypts a single sign-on cookie. Returns undefined if it was not encrypted with this cluster's key, or has expired. */
  tryOpen(value: string): (SsoCookie & { readonly id: string }) | undefined {
    if (!value.startsWith("~")) return undefined;
    const sealed = Buffer.from(value.slice(1), "base64url");
    const text = tryDecrypt(this.#key, sealed, PURPOSE)?.toString();
    const content: SsoCookie | undefined = text === undefined ? undefined : JSON.parse(text);
    if (content === undefined || content.endsAtMs <= this.#world.clock.wallMs()) return undefined;
    return { ...content, id: sealed.toString("base64", 0, NONCE_BYTES) };
  }
}
