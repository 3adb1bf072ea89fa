/**
 * Implements the setting `scram.password.files.follow`. A user that was created with `--add-scram` gets a new password when its password
 * file changes, even if no broker was running at the time.
 *
 * The cluster stores a hash of the password that the file last had. The user's password changes only if the file differs from that hash.
 * Otherwise a restart would undo `weir user set-password`, and could bring back a password that has leaked.
 */
import { keepTrouble } from "../base/trouble.ts";
import { type FirstUser, makeFirstUser, readPassword, type UserParts, warnIfOtherPassword } from "./first-users.ts";
import { isPasswordOf, SCRAM_MECHANISMS } from "./scram.ts";

export const READ_EVERY_MS = 10_000;

export class PasswordFiles {
  readonly #parts: UserParts;
  /**
   * The password that this broker last read from each user's file and stored in the cluster. It is not stored again until the file changes.
   * Brokers see a changed Kubernetes Secret at different times, so a broker that still has the old file would otherwise undo the change.
   */
  readonly #applied = new Map<FirstUser, string>();
  readonly #failing = new Set<FirstUser>();

  constructor(parts: UserParts) {
    this.#parts = parts;
  }

  /**
   * Reads each user's password-file, and changes the user's password if the file has changed. A failure is logged only once, and the next
   * call tries again.
   */
  async follow(users: readonly FirstUser[]): Promise<void> {
    for (const first of users) {
      // A changed file must not bring a deleted user back.
      if (first.file === undefined || !this.#parts.credentials.has(first.user)) continue;
      try {
        const password = readPassword(first.file, first.user);
        if (password !== this.#applied.get(first) && (await this.#apply(first, password))) this.#applied.set(first, password);
        this.#failing.delete(first);
      } catch (error) {
        const message = `the password-file is not applied, so the user keeps its password: ${keepTrouble(error).message}`;
        if (!this.#failing.has(first)) this.#parts.logger.warn("user.password-file-failed", message, { user: first.user });
        this.#failing.add(first);
      }
    }
  }

  /**
   * Handles the `password` that was read from the user's file. If it differs from what the file had before, it becomes the user's password.
   * Returns false if another broker has changed the credentials at the same time.
   */
  async #apply(first: FirstUser, password: string): Promise<boolean> {
    const { credentials, logger, deadlineMs } = this.#parts;
    const { user, mechanism } = first;
    const make = (name: string) => makeFirstUser({ user, password, mechanism: name }, credentials.random, first.credential.iterations);
    const seen = credentials.findOfFile(user, mechanism);
    const isChanged = seen !== undefined && !(await isPasswordOf(mechanism, password, seen));
    if (isChanged) {
      // The password is changed for every SCRAM mechanism that the user has, so that the old password does not stay valid with
      // SCRAM-SHA-256 or SCRAM-SHA-512.
      const mechanisms = SCRAM_MECHANISMS.filter((each) => each === mechanism || credentials.find(user, each) !== undefined);
      if ((await credentials.change(user, await Promise.all(mechanisms.map(make)), deadlineMs)) !== "done") return false;
      logger.info("user.password-changed", "the SCRAM user has the new password of its password-file", { user });
    } else {
      await warnIfOtherPassword({ ...first, password }, this.#parts);
      if (seen !== undefined) return true;
    }
    // Store the hash of the file's password last. If the broker crashes before that, the password change is repeated.
    return (await credentials.setOfFile(await make(mechanism), deadlineMs)) === "done";
  }
}
