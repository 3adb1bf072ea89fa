// Watches: test/mutants
/**
 * A planted bug that uses a renamed variable throws, and any test "notices" that. It then proves nothing about its rule.
 * So the type checker reads the source with the bugs planted, as many at once as fit beside each other.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { localBinary, repositoryRoot } from "../../../scripts/lib/process.ts";
import { MUTANTS } from "../../mutants/all.ts";
import { ASSERTIONS_OFF, type Edit, editsOf, type Mutant } from "../../mutants/mutant.ts";
import { TreeCopy } from "../../mutants/tree-copy.ts";

const CHECK_TIMEOUT_MS = 900_000;
/** Errors of syntax, and names or members that do not exist. A bug may leave a name unused, or a type wrong. */
const BROKEN = /error TS(1\d{3}|2304|2339|2551|2552):/;

interface Located extends Required<Edit> {
  readonly start: number;
  readonly end: number;
}

function locate(edit: Required<Edit>): Located {
  const start = readFileSync(join(repositoryRoot, edit.file), "utf8").indexOf(edit.find);
  return { ...edit, start, end: start + edit.find.length };
}

const isSame = (a: Located, b: Located) => a.file === b.file && a.find === b.find && a.replace === b.replace;
const isApart = (a: Located, b: Located) =>
  a.file !== b.file || ((a.end <= b.start || b.end <= a.start) && !a.replace.includes(b.find) && !b.replace.includes(a.find));

/** Lists of edits that do not touch each other. All edits of one bug are in one list. */
function listRounds(mutants: readonly Mutant[]): Located[][] {
  const rounds: Located[][] = [];
  for (const mutant of mutants) {
    const edits = editsOf(mutant).map(locate);
    const round = rounds.find((others) => edits.every((edit) => others.every((other) => isSame(edit, other) || isApart(edit, other))));
    if (round === undefined) rounds.push(edits);
    else round.push(...edits.filter((edit) => !round.some((other) => isSame(edit, other))));
  }
  return rounds;
}

const MISSPELT: Mutant = { ...ASSERTIONS_OFF, name: "misspelt", harm: "", replace: "  if (renamedCondition) return;" };

test(
  "each planted bug compiles, and uses only names that exist",
  () => {
    using tree = new TreeCopy();
    const rounds = listRounds(MUTANTS);
    const errors = rounds.flatMap((edits) => {
      const { stdout, exitedDueToTimeout } = tree.withBug({ ...MISSPELT, also: edits }, () =>
        tree.runBun([localBinary("tsc"), "-p", "."], CHECK_TIMEOUT_MS),
      );
      expect(exitedDueToTimeout).toBeFalsy();
      return `${stdout}`.split("\n").filter((line) => BROKEN.test(line) && !line.includes("on type 'never'"));
    });
    // The misspelt one shows that the type checker has read the planted source.
    expect(errors).toEqual(rounds.map(() => expect.stringContaining("renamedCondition")));
  },
  4 * CHECK_TIMEOUT_MS,
);
