/**
 * Stores delegation tokens (KIP-48) in the metadata log.
 *
 * A client authenticates with the token's id and the HMAC of that id. Each broker computes the HMAC from `delegation.token.secret.key`, and
 * it is never stored. So read access to the bucket is not enough to authenticate.
 */
import { createHmac } from "node:crypto";
import type { Clock } from "../base/clock.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { MetadataMap } from "../metadata/maps/metadata-map.ts";
import { OwnResourceType } from "../metadata/own-resources.ts";
import { saltPassword } from "./scram.ts";

const MARK_BYTES = 2;
const MARK_ITERATIONS = 100_000;

/** A delegation token. Principals have the form "User:alice", and all times are wall-clock times. */
export interface DelegationToken {
  readonly owner: string;
  /** The principal that has requested the token. It can differ from the owner. */
  readonly requester: string;
  readonly renewers: readonly string[];
  readonly issuedMs: number;
  readonly expiresMs: number;
  /** The token's maximum lifetime, as the wall-clock time beyond which it cannot be renewed. */
  readonly maxMs: number;
  /**
   * It is set if the user who requested the delegation token was in user groups (`Group:` principals). The token gets none of those groups'
   * permissions. The DENY ACLs of all groups apply to it, so that the user cannot escape a DENY by switching to a token.
   */
  readonly hasUnknownGroups?: true;
}

/** The delegation tokens in the cluster metadata, by token id. */
export const TOKENS = new MetadataMap<string, DelegationToken>({
  type: OwnResourceType.DELEGATION_TOKEN,
  resource: String,
  name: () => "token",
  codec: { format: JSON.stringify, parse: JSON.parse },
  keepsParsed: true,
});

export interface TokenStoreOptions {
  readonly metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  readonly clock: Clock;
  /** The value of `delegation.token.secret.key`. If it is "", tokens are disabled. */
  readonly secretKey: string;
}

export class TokenStore {
  readonly #options: TokenStoreOptions;
  /** Token ids by HMAC in base64. */
  readonly #getIds = TOKENS.derive<ReadonlyMap<string, string>>((image, before = new Map()) => {
    const known = new Map(Array.from(before, ([text, tokenId]) => [tokenId, text]));
    return new Map(TOKENS.resources(image).map((tokenId) => [known.get(tokenId) ?? this.makePassword(tokenId), tokenId]));
  });

  constructor(options: TokenStoreOptions) {
    this.#options = options;
  }

  get isEnabled(): boolean {
    return this.#options.secretKey !== "";
  }

  /** Lists the tokens with their ids, including expired ones that are not removed yet. */
  *list(): Generator<readonly [tokenId: string, token: DelegationToken]> {
    for (const tokenId of TOKENS.resources(this.#options.metadata.image)) {
      const token = this.find(tokenId);
      if (token !== undefined) yield [tokenId, token];
    }
  }

  find(tokenId: string): DelegationToken | undefined {
    return TOKENS.get(this.#options.metadata.image, tokenId);
  }

  findId(hmac: Uint8Array): string | undefined {
    return this.#getIds(this.#options.metadata.image).get(Buffer.from(hmac).toString("base64"));
  }

  /**
   * Returns a fingerprint of the secret key, or undefined if there is no key. Different keys nearly always have different fingerprints. The
   * fingerprint does not reveal the key, because it is very short, and slow to compute.
   */
  async markKey(clusterId: string): Promise<string | undefined> {
    const { secretKey } = this.#options;
    if (secretKey === "") return undefined;
    const hash = await saltPassword("SCRAM-SHA-512", secretKey, Buffer.from(clusterId), MARK_ITERATIONS);
    return Buffer.from(hash.subarray(0, MARK_BYTES)).toString("hex");
  }

  makeHmac(tokenId: string): Uint8Array {
    return createHmac("sha512", this.#options.secretKey).update(tokenId).digest();
  }

  /** Returns the token's HMAC in base64, which clients use as the password. */
  makePassword(tokenId: string): string {
    return Buffer.from(this.makeHmac(tokenId)).toString("base64");
  }

  hasExpired({ expiresMs }: DelegationToken): boolean {
    return expiresMs < this.#options.clock.latestWallMs();
  }

  isUsable(tokenId: string): boolean {
    const token = this.find(tokenId);
    return token !== undefined && !this.hasExpired(token);
  }

  /**
   * Stores `token` under each of the ids, or removes those tokens if it is undefined. Returns "conflict" if one of them was changed
   * concurrently. Rejects with a Trouble.
   */
  async change(tokenIds: readonly string[], token: DelegationToken | undefined, deadlineMs: number): Promise<"done" | "conflict"> {
    const { metadata } = this.#options;
    const changes = tokenIds.map((tokenId) => TOKENS.change(metadata.image, tokenId, [[tokenId, token]]));
    const outcomes = await metadata.alterConfigs(changes, deadlineMs);
    return outcomes.every((outcome) => outcome === "done") ? "done" : "conflict";
  }
}
