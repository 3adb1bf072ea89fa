/** A regular expression in a JSON Schema. Only RE2 runs it, because RE2 takes linear time. It is compiled on first use. */
import { RE2JS, RE2JSException } from "re2js";

export class Pattern {
  readonly source: string;
  #compiled: RE2JS | null | undefined;

  constructor(source: string) {
    this.source = source;
  }

  /** Whether the pattern is valid in the syntax of ECMAScript or of RE2. */
  get isValid(): boolean {
    try {
      new RegExp(this.source);
      return true;
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
      return this.canRun;
    }
  }

  /** Whether RE2 can run the pattern. It cannot run lookaround and backreferences. */
  get canRun(): boolean {
    if (this.#compiled === undefined) {
      try {
        this.#compiled = RE2JS.compile(RE2JS.translateRegExp(this.source));
      } catch (error) {
        // Only RE2's own errors mean that it cannot run the pattern. Others, such as a lack of memory, are thrown on.
        if (!(error instanceof RE2JSException)) throw error;
        this.#compiled = null;
      }
    }
    return this.#compiled !== null;
  }

  /** Returns undefined if RE2 cannot run the pattern. */
  matches(text: string): boolean | undefined {
    return this.canRun ? this.#compiled!.test(text) : undefined;
  }

  /**
   * Returns true if no string can match both patterns, because they require different prefixes, as ^s_ and ^i_ do. False only means that
   * this was not proved.
   */
  excludes(other: Pattern): boolean {
    const [mine, theirs] = [findPrefix(this.source), findPrefix(other.source)];
    return !mine.startsWith(theirs) && !theirs.startsWith(mine);
  }
}

function findPrefix(source: string): string {
  return source.includes("|") ? "" : (/^\^([\w:@/-]*)(?![*?{])/.exec(source)?.[1] ?? "");
}
