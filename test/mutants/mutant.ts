/** A planted bug: a change of the source text that a test or a client of the simulator must notice. */

export interface Edit {
  /** From the top of the repository. Default: the file of the bug. */
  readonly file?: string;
  /** Occurs exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

export interface Mutant extends Required<Edit> {
  readonly name: string;
  /** What a user would see if this bug were real. */
  readonly harm: string;
  /** More edits. They remove a second check that prevents the harm, or make the bug's situation frequent. */
  readonly also?: readonly Edit[];
  /**
   * Test files or folders of which at least one test must fail. Without them, a client of the simulator must observe an anomaly.
   * A crash does not count there, and `assert` is switched off, so that the bug can do its harm.
   */
  readonly tests?: readonly string[];
  /** The simulator's scenario. Default: all in turn. */
  readonly scenario?: string;
  /** Virtual minutes for each seed. Default: 1. */
  readonly minutes?: number;
  /**
   * A second check hides this bug from clients. The text describes that check, and ends with ": NAME" of the bug that removes both.
   * A hidden bug runs only when it is named.
   */
  readonly hiddenBy?: string;
}

export const ASSERTIONS_OFF: Required<Edit> = {
  file: "src/base/assert.ts",
  find: "  if (condition) return;",
  replace: "  if (condition || message) return;",
};

/** All of a bug's edits, each with its file. */
export function editsOf(mutant: Mutant): Required<Edit>[] {
  return [mutant, ...(mutant.also ?? [])].map(({ file = mutant.file, find, replace }) => ({ file, find, replace }));
}

/** An assertion would end the broker before the harm. The simulator's clients must notice the bug without that help. */
export function withoutAssertions(mutant: Mutant): Mutant {
  return { ...mutant, also: [...(mutant.also ?? []), ASSERTIONS_OFF] };
}

/** Changes with the bug's edits, and with the place where the simulator looks for it. */
export function fingerprintOf(mutant: Mutant): string {
  return Bun.hash(JSON.stringify([editsOf(mutant), mutant.scenario, mutant.minutes])).toString(36);
}
