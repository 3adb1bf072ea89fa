/**
 * The syntax of JAAS. An entry is `CLASS required NAME="VALUE" ...;`, and a file has sections of entries: `KafkaServer { ENTRY... };`.
 * A text that Java accepts means the same here. Where Java rejects a text, it is read again with looser rules for words and quotes, so that
 * `password=123` and `user_a@example.com="x"` work too.
 *
 * The texts hold passwords. A mistake is described by its place and never quoted.
 */

export interface JaasEntry {
  /** The login module's class name, as it is written in the entry. */
  readonly className: string;
  /** The class without its package: "ScramLoginModule". */
  readonly loginModule: string;
  readonly options: ReadonlyMap<string, string>;
}

export interface JaasMistake {
  readonly mistake: string;
  /** The line number, counted from 1. */
  readonly line: number;
}

/**
 * Joins the patterns of a JAAS tokenizer. Each matches text to skip, a quoted text (capture group 1 or 2), a word (3), or punctuation (4).
 */
const dialect = (...parts: readonly RegExp[]): RegExp => new RegExp(parts.map(({ source }) => source).join("|"), "sy");
const BLOCK_COMMENT = /\/\*.*?(?:\*\/|$)/;
/** The tokenizer that behaves like java.io.StreamTokenizer. A single slash begins a comment, and the end of a line ends a quoted text. */
const JAVA = dialect(
  /[\0- ]+/,
  BLOCK_COMMENT,
  /\/[^\r\n]*/,
  /"((?:[^"\\\r\n]|\\.)*)"?/,
  /'((?:[^'\\\r\n]|\\.)*)'?/,
  /([A-Za-z$_*\u00a0-\uffff][\w$*.\u00a0-\uffff-]*)/,
  /([=;{}])/,
);
const LOOSE = dialect(
  /\s+/,
  BLOCK_COMMENT,
  /\/\/[^\r\n]*/,
  /"((?:[^"\\]|\\.)*)"/,
  /'((?:[^'\\]|\\.)*)'/,
  /((?<==\s*)[^\s"'=;]+|[^\s"'=;{}]+)/,
  /([=;{}])/,
);

const FLAGS: ReadonlySet<string> = new Set(["required", "requisite", "sufficient", "optional"]);
const ESCAPES: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

/** Parses the value of `sasl.jaas.config`, which must be exactly one JAAS entry. */
export function parseJaasEntry(text: string): JaasEntry | JaasMistake {
  return parse(text, (tokens) => {
    const entry = readEntry(tokens);
    if (!tokens.isAtEnd) throw tokens.fail('there is text after the ";" that ends the entry (only one login module is allowed)');
    return entry;
  });
}

/** The entries of a file, by section. */
export function parseJaasFile(text: string): ReadonlyMap<string, readonly JaasEntry[]> | JaasMistake {
  return parse(text, (tokens) => {
    const sections = new Map<string, JaasEntry[]>();
    while (!tokens.isAtEnd) {
      const name = tokens.takeText("the name of a section is missing");
      if (sections.has(name)) throw tokens.fail("two sections have the same name");
      tokens.takeSign("{", 'a "{" is missing after the name of a section');
      const entries: JaasEntry[] = [];
      while (!tokens.trySign("}")) entries.push(readEntry(tokens));
      tokens.takeSign(";", 'a ";" is missing after the "}" of a section');
      sections.set(name, entries);
    }
    return sections;
  });
}

/** Formats a JAAS entry with this login module and these options. It is the inverse of `parseJaasEntry`. */
export function renderJaasEntry(className: string, options: Iterable<readonly [string, string]>): string {
  const quote = (text: string): string => `"${text.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n").replaceAll("\r", "\\r")}"`;
  return `${className} required${[...options].map(([name, value]) => ` ${quote(name)}=${quote(value)}`).join("")};`;
}

function parse<T>(text: string, read: (tokens: Tokens) => T): T | JaasMistake {
  const attempt = (pattern: RegExp): T | SyntaxMistake => {
    try {
      return read(new Tokens(text, pattern));
    } catch (error) {
      if (error instanceof SyntaxMistake) return error;
      throw error;
    }
  };
  const strict = attempt(JAVA);
  const result = strict instanceof SyntaxMistake ? attempt(LOOSE) : strict;
  return result instanceof SyntaxMistake ? { mistake: result.message, line: result.line } : result;
}

function readEntry(tokens: Tokens): JaasEntry {
  const className = tokens.takeText('a login module or a "}" is missing');
  const noFlag = 'the login module is not followed by "required"';
  if (!FLAGS.has(tokens.takeText(noFlag).toLowerCase())) throw tokens.fail(noFlag);
  const options = new Map<string, string>();
  while (!tokens.trySign(";")) {
    const name = tokens.takeText('the entry does not end with ";"');
    tokens.takeSign("=", 'an option has no "=", or a ";" or a quote is missing before it');
    options.set(name, tokens.takeText("an option has no value"));
  }
  return { className, loginModule: className.slice(className.lastIndexOf(".") + 1), options };
}

class SyntaxMistake extends Error {
  readonly line: number;

  constructor(message: string, line: number) {
    super(message);
    this.line = line;
  }
}

interface Token {
  readonly isSign: boolean;
  readonly text: string;
  readonly offset: number;
}

class Tokens {
  readonly #text: string;
  readonly #tokens: Token[] = [];
  #next = 0;

  constructor(text: string, pattern: RegExp) {
    this.#text = text;
    for (let offset = 0; offset < text.length; offset = pattern.lastIndex) {
      pattern.lastIndex = offset;
      const match = pattern.exec(text);
      if (match === null) throw this.#failAt("a quote is not closed", offset);
      const [, double, single, word, sign] = match;
      const token = (double ?? single)?.replace(/\\([0-3][0-7]{2}|[0-7]{1,2}|.)/gs, resolveEscape) ?? word ?? sign;
      if (token !== undefined) this.#tokens.push({ isSign: sign !== undefined, text: token, offset });
    }
  }

  get isAtEnd(): boolean {
    return this.#next === this.#tokens.length;
  }

  takeText(mistake: string): string {
    const token = this.#tokens[this.#next];
    if (token === undefined || token.isSign) throw this.fail(mistake);
    this.#next++;
    return token.text;
  }

  trySign(sign: string): boolean {
    const token = this.#tokens[this.#next];
    if (token?.isSign !== true || token.text !== sign) return false;
    this.#next++;
    return true;
  }

  takeSign(sign: string, mistake: string): void {
    if (!this.trySign(sign)) throw this.fail(mistake);
  }

  /** Returns a syntax error at the last token that was consumed. */
  fail(mistake: string): SyntaxMistake {
    return this.#failAt(mistake, this.#tokens[this.#next - 1]?.offset ?? 0);
  }

  #failAt(mistake: string, offset: number): SyntaxMistake {
    return new SyntaxMistake(mistake, this.#text.slice(0, offset).split(/\r\n|\r|\n/).length);
  }
}

function resolveEscape(_: string, escaped: string): string {
  return /^[0-7]/.test(escaped) ? String.fromCharCode(Number.parseInt(escaped, 8)) : (ESCAPES[escaped] ?? escaped);
}
