/**
 * The users of the cluster and what is stored of their passwords: `config` records of type USER.
 *
 *   resource name   setting         value
 *   user            SCRAM-SHA-512   ITERATIONS,SALT,STORED-KEY,SERVER-KEY   (the last three in base64)
 *   "" (nobody)     decoy-key       key of the salts that unknown users are shown, in base64
 *   "" (nobody)     MECHANISM:user  a credential of the user's password-file as it was last seen (`password-files.ts`). Nobody logs in with it
 *   "" (nobody)     first:user      1: a broker has started with this first user, so no start creates it again (`first-users.ts`)
 *   "" (nobody)     first-recorded  1: the brokers write the entries above. Releases up to 0.7.0 do not
 *   "" (nobody)     first-due:ID    1: broker ID ran such a release, and has not recorded its first users yet
 *
 * A user without any credential does not exist. Other brokers see a change when they next read the metadata log.
 */
import { createHmac } from "node:crypto";
import type { Random } from "../base/random.ts";
import type { ClusterMetadata } from "../metadata/cluster-metadata.ts";
import { type MapEdit, MetadataMap, PRESENT } from "../metadata/maps/metadata-map.ts";
import { OwnResourceType } from "../metadata/own-resources.ts";
import { MIN_ITERATIONS, SCRAM_MECHANISMS, type ScramCredential, type ScramMechanism, toRandomText } from "./scram.ts";

const NOBODY = "";
const DECOY_KEY_BYTES = 32;

export const CREDENTIALS = new MetadataMap<readonly [user: string, mechanism: ScramMechanism], ScramCredential>({
  type: OwnResourceType.USER,
  resource: ([user]) => user,
  name: ([, mechanism]) => mechanism,
  codec: { format: formatCredential, parse: parseCredential },
});

const DECOY_KEYS = new MetadataMap<typeof NOBODY, Uint8Array>({
  type: OwnResourceType.USER,
  resource: String,
  name: () => "decoy-key",
  codec: { format: (key) => Buffer.from(key).toString("base64"), parse: (text) => Buffer.from(text, "base64") },
});

const FILE_CREDENTIALS = new MetadataMap<readonly [user: string, mechanism: ScramMechanism], ScramCredential>({
  type: OwnResourceType.USER,
  resource: () => NOBODY,
  name: ([user, mechanism]) => `${mechanism}:${user}`,
  codec: CREDENTIALS.layout.codec,
});

const RECORDED = "first-recorded";
type FirstUserMark = `first:${string}` | typeof RECORDED | `first-due:${number}`;

const FIRST_USER_MARKS = new MetadataMap<FirstUserMark, true>({
  type: OwnResourceType.USER,
  resource: () => NOBODY,
  name: String,
  codec: PRESENT,
});

/** An undefined `credential` removes the credential. */
export interface CredentialChange {
  readonly user: string;
  readonly mechanism: ScramMechanism;
  readonly credential: ScramCredential | undefined;
}

export class CredentialStore {
  readonly #metadata: Pick<ClusterMetadata, "image" | "alterConfigs">;
  readonly random: Random;
  /**
   * A random key from which this broker derives fake SCRAM salts for unknown users. It is used only while the cluster metadata has no such
   * key. The broker that creates the cluster's first user stores its key there, and all brokers then use the stored key.
   */
  #ownDecoyKey: Uint8Array | undefined;
  readonly #getUsualIterations = CREDENTIALS.derive(() => this.#countIterations());

  constructor({ metadata, random }: { readonly metadata: Pick<ClusterMetadata, "image" | "alterConfigs">; readonly random: Random }) {
    this.#metadata = metadata;
    this.random = random;
  }

  users(): readonly string[] {
    return [...this.unsortedUsers()].sort();
  }

  unsortedUsers(image = this.#metadata.image): Iterable<string> {
    return CREDENTIALS.resources(image).filter((name) => name !== NOBODY);
  }

  has(user: string): boolean {
    return user !== NOBODY && CREDENTIALS.getTexts(this.#metadata.image, user).size > 0;
  }

  find(user: string, mechanism: ScramMechanism, image = this.#metadata.image): ScramCredential | undefined {
    return user === NOBODY ? undefined : CREDENTIALS.get(image, [user, mechanism]);
  }

  /** Returns a text that changes whenever this credential is set or deleted. It is as secret as the credential. */
  getVersion(user: string, mechanism: ScramMechanism): string | undefined {
    return CREDENTIALS.getText(this.#metadata.image, [user, mechanism]);
  }

  /**
   * Returns a fake credential for a user who does not exist. It is always the same and looks like a real one, so that nobody learns which
   * users exist. No password matches it.
   */
  makeDecoy(user: string, mechanism: ScramMechanism): ScramCredential {
    const { image } = this.#metadata;
    const key = DECOY_KEYS.get(image, NOBODY) ?? this.#getOwnDecoyKey();
    const bytes = createHmac("sha512", key).update(`${mechanism}:${user}`).digest();
    const salt = Buffer.from(toRandomText(bytes.subarray(0, 17)));
    const iterations = this.#getUsualIterations(image).get(mechanism) ?? MIN_ITERATIONS;
    return { iterations, salt, storedKey: new Uint8Array(0), serverKey: new Uint8Array(0) };
  }

  /**
   * Derives a secret key of 32 bytes for a user. It changes whenever one of the user's credentials does, and can be computed only with
   * access to the bucket. Returns undefined if the user does not exist.
   */
  deriveKey(user: string): Uint8Array | undefined {
    if (!this.has(user)) return undefined;
    const { image } = this.#metadata;
    const stored = SCRAM_MECHANISMS.map((mechanism) => CREDENTIALS.getText(image, [user, mechanism]));
    const key = DECOY_KEYS.getText(image, NOBODY) ?? "";
    return createHmac("sha256", key)
      .update(JSON.stringify([user, stored]))
      .digest();
  }

  /** Applies all changes of one user atomically. Returns "conflict" if a concurrent change came first. Rejects with a Trouble. */
  async change(user: string, changes: readonly Omit<CredentialChange, "user">[], deadlineMs: number): Promise<"done" | "conflict"> {
    const { image } = this.#metadata;
    const edits = changes.map(({ mechanism, credential }) => [[user, mechanism], credential] as const);
    const alterations = [CREDENTIALS.change(image, user, edits)];
    if (DECOY_KEYS.get(image, NOBODY) === undefined) {
      // Both are written atomically, because a decoy key without the mark means that an earlier release has had users.
      const key = DECOY_KEYS.change(image, NOBODY, [[NOBODY, this.#getOwnDecoyKey()]]);
      alterations.push({ ...key, sets: [...key.sets, ...FIRST_USER_MARKS.change(image, NOBODY, [[RECORDED, true]]).sets] });
    }
    const [outcome] = await this.#metadata.alterConfigs(alterations, deadlineMs);
    return outcome === "done" ? "done" : "conflict";
  }

  /** Whether any broker has started with `user` among its first users. */
  wasFirstUser(user: string): boolean {
    return this.#hasMark(`first:${user}`);
  }

  /** Whether broker `nodeId` may have created first users with an earlier release, which has left no record of them. */
  hasUnrecordedFirstUsers(nodeId: number): boolean {
    return this.#isUnrecorded() || this.#hasMark(`first-due:${nodeId}`);
  }

  /** Whether the cluster has followed password-files, but never one of `user`. Earlier releases keep that record too, also after a deletion. */
  hasFollowedOnlyOthers(user: string): boolean {
    const names = [...FILE_CREDENTIALS.getTexts(this.#metadata.image, NOBODY).keys()];
    const hasFollowed = names.some((name) => SCRAM_MECHANISMS.some((mechanism) => name.startsWith(`${mechanism}:`)));
    return hasFollowed && SCRAM_MECHANISMS.every((mechanism) => this.findOfFile(user, mechanism) === undefined);
  }

  /** Records the first users of broker `nodeId`. Rejects with a Trouble. */
  async recordFirstUsers(nodeId: number, users: readonly string[], deadlineMs: number): Promise<void> {
    // Each write is a change of its own. It conflicts only if another broker has just written the same, so conflicts are ignored.
    const write = async (edits: readonly MapEdit<FirstUserMark, true>[]): Promise<void> => {
      const changes = FIRST_USER_MARKS.planChanges(this.#metadata.image, edits);
      if (changes.length > 0) await this.#metadata.alterConfigs(changes, deadlineMs);
    };
    await Promise.all(users.map((user) => write([[`first:${user}`, true]])));
    if (this.#isUnrecorded()) {
      const due = this.#metadata.image.brokers().map((broker) => [`first-due:${broker.nodeId}`, true] as const);
      await write([[RECORDED, true], ...due]);
    }
    await write([[`first-due:${nodeId}`, undefined]]);
  }

  #isUnrecorded(): boolean {
    return DECOY_KEYS.getText(this.#metadata.image, NOBODY) !== undefined && !this.#hasMark(RECORDED);
  }

  #hasMark(mark: FirstUserMark): boolean {
    return FIRST_USER_MARKS.get(this.#metadata.image, mark) === true;
  }

  findOfFile(user: string, mechanism: ScramMechanism): ScramCredential | undefined {
    return FILE_CREDENTIALS.get(this.#metadata.image, [user, mechanism]);
  }

  /**
   * Remembers the password that was last read from a user's `--add-scram` password-file, in the form of a SCRAM credential. It serves only
   * to detect changes of that file, and nobody can log in with it. Returns "conflict" if a concurrent change came first. Rejects with a
   * `Trouble` error.
   */
  async setOfFile({ user, mechanism, credential }: CredentialChange, deadlineMs: number): Promise<"done" | "conflict"> {
    const change = FILE_CREDENTIALS.change(this.#metadata.image, NOBODY, [[[user, mechanism], credential]]);
    const [outcome] = await this.#metadata.alterConfigs([change], deadlineMs);
    return outcome === "done" ? "done" : "conflict";
  }

  #getOwnDecoyKey(): Uint8Array {
    this.#ownDecoyKey ??= this.random.fillBytes(new Uint8Array(DECOY_KEY_BYTES));
    return this.#ownDecoyKey;
  }

  /**
   * Returns, for each SCRAM mechanism, the iteration count that most users have. The fake credentials for unknown users have that count
   * too, so that they look real.
   */
  #countIterations(): ReadonlyMap<string, number> {
    const usual = new Map<string, number>();
    for (const mechanism of SCRAM_MECHANISMS) {
      const counts = new Map<number, number>();
      for (const user of this.users()) {
        const iterations = this.find(user, mechanism)?.iterations;
        if (iterations !== undefined) counts.set(iterations, (counts.get(iterations) ?? 0) + 1);
      }
      const [most] = [...counts].sort(([left, ofLeft], [right, ofRight]) => ofRight - ofLeft || left - right);
      if (most !== undefined) usual.set(mechanism, most[0]);
    }
    return usual;
  }
}

function formatCredential({ iterations, salt, storedKey, serverKey }: ScramCredential): string {
  return [iterations, ...[salt, storedKey, serverKey].map((bytes) => Buffer.from(bytes).toString("base64"))].join(",");
}

/** Parses a stored SCRAM credential. Returns undefined if the text has another format, which a newer release may have written. */
function parseCredential(text: string): ScramCredential | undefined {
  const [iterations, salt, storedKey, serverKey, rest] = text.split(",");
  if (!/^\d{1,9}$/.test(iterations ?? "") || !salt || !storedKey || !serverKey || rest !== undefined) return undefined;
  const decode = (part: string) => Buffer.from(part, "base64");
  return { iterations: Number(iterations), salt: decode(salt), storedKey: decode(storedKey), serverKey: decode(serverKey) };
}
