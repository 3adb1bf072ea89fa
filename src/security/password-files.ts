/**
 * Implements `scram.password.files.follow`: a user of `--add-scram` gets a new password when its password-file changes, even if no broker
 * was running then.
 *
 * The cluster stores a hash of the password that the file last had. The user's password changes only if the file differs from that hash.
 * Otherwise a restart would undo `weir user set-password`, and so bring back a password that has leaked.
 */
import { keepTrouble } from "../base/trouble.ts";
import { type FirstUser, makeFirstUser, readPassword, type UserParts, warnIfOtherPassword } from "./first-users.ts";
import { isPasswordOf, SCRAM_MECHANISMS } from "./scram.ts";

export const READ_EVERY_MS = 10_000;

export class PasswordFiles {
  readonly #parts: UserParts;
  /**
   * The password that this broker last read from each user's file and applied. It is not applied again, because brokers get a changed
   * Kubernetes Secret at different times, and must not undo each other's change.
   */
  readonly #applied = new Map<FirstUser, string>();
  readonly #failing = new Set<FirstUser>();

  constructor(parts: UserParts) {
    this.#parts = parts;
  }

  /** A change that fails is logged once, and the next call tries it again. */
  async follow(users: readonly FirstUser[]): Promise<void> {
    for (const first of users) {
      if (first.file === undefined) continue;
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

  /** Returns false if another broker has written at the same time. */
  async #apply(first: FirstUser, password: string): Promise<boolean> {
    const { credentials, logger, deadlineMs } = this.#parts;
    const { user, mechanism } = first;
    const make = (name: string) => makeFirstUser({ user, password, mechanism: name }, credentials.random, first.credential.iterations);
    const seen = credentials.findOfFile(user, mechanism);
    const isChanged = seen !== undefined && !(await isPasswordOf(mechanism, password, seen));
    if (isChanged) {
      // The former password must not stay valid with the other mechanism.
      const mechanisms = SCRAM_MECHANISMS.filter((each) => each === mechanism || credentials.find(user, each) !== undefined);
      if ((await credentials.change(user, await Promise.all(mechanisms.map(make)), deadlineMs)) !== "done") return false;
      logger.info("user.password-changed", "the SCRAM user has the new password of its password-file", { user });
    } else {
      await warnIfOtherPassword({ ...first, password }, this.#parts);
      if (seen !== undefined) return true;
    }
    // The hash of the file's password is stored last, so that the password change is repeated after a crash.
    return (await credentials.setOfFile(await make(mechanism), deadlineMs)) === "done";
  }
}
