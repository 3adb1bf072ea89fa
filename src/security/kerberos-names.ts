/**
 * Implements `sasl.kerberos.principal.to.local.rules`, which derives a user name from a Kerberos principal, as Kafka's KerberosShortNamer
 * does. The first rule that applies is used.
 *
 * | Rule | Applies to | Gives |
 * | --- | --- | --- |
 * | `DEFAULT` | principals of the default realm | the first component |
 * | `RULE:[N:FORMAT](MATCH)s/FROM/TO/g/L` | principals of N components, if MATCH matches all of the filled FORMAT | that text, with TO for FROM |
 *
 * In FORMAT, `$0` is the realm, and `$1` and `$2` are the components. The parts of a rule after `[N:FORMAT]` are optional. As in Kafka,
 * every comma ends a rule, and a wrong `$` in FORMAT or TO fails only the authentications that reach that rule. Patterns have RE2's syntax
 * (`base/linear-pattern.ts`) and match in linear time, because other realms choose the names of their principals.
 */
import { compilePattern, type LinearPattern } from "../base/linear-pattern.ts";
import { mistake, type Trouble } from "../base/trouble.ts";

export interface NameRefusal {
  /** Why the Kerberos principal has no user name, for the log. The text does not include the principal. */
  readonly reason: string;
}

/**
 * Maps a Kerberos principal, such as `alice@EXAMPLE.COM` or `app/host@EXAMPLE.COM`, to a user name. It returns a refusal if no rule gives a
 * valid name.
 */
export type KerberosNames = (principal: string) => string | NameRefusal;

/**
 * One rule that maps a Kerberos principal to a user name. `parts` has the principal's realm, followed by its components. The rule returns
 * undefined if it does not apply.
 */
type Rule = (parts: readonly string[]) => string | NameRefusal | undefined;

const SETTING = "sasl.kerberos.principal.to.local.rules";
const RULE = /^RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s\/([^/]*)\/([^/]*)\/(g)?)?\/?([LU])?$/;
const PRINCIPAL = /^([^/@]*)(?:\/([^/@]*))?@([^/@]*)$/;
const MAX_COMPONENTS = 2 ** 31 - 1;

/**
 * Parses `rules`, the value of `sasl.kerberos.principal.to.local.rules`. `defaultRealm` is the default realm of krb5.conf, or "" if there
 * is none. Throws an error with the code "config-bad-value" if a rule is invalid.
 */
export function parseKerberosRules(rules: string, defaultRealm: string): KerberosNames {
  const texts = rules.trim() === "" ? [] : rules.split(",").map((text) => text.trim());
  const parsed = texts.map((text) => parseRule(text, defaultRealm));
  return (principal) => {
    if (!principal.includes("@")) return principal;
    const [, first, second, realm] = PRINCIPAL.exec(principal) ?? [];
    if (first === undefined || realm === undefined) return { reason: "the principal is neither NAME@REALM nor NAME/HOST@REALM" };
    const parts = second === undefined ? [realm, first] : [realm, first, second];
    for (const rule of parsed) {
      const name = rule(parts);
      if (name !== undefined) return name;
    }
    return { reason: `no rule of ${SETTING} applies` };
  };
}

function parseRule(text: string, defaultRealm: string): Rule {
  if (text === "DEFAULT") return ([realm, first]) => (realm === defaultRealm ? first : undefined);
  const [, count, format = "", match, from, to = "", everywhere, letterCase] = RULE.exec(text) ?? [];
  if (count === undefined || Number(count) > MAX_COMPONENTS) {
    throw badRule(text, "each rule is DEFAULT or RULE:[N:FORMAT](MATCH)s/FROM/TO/, perhaps with g, /L or /U behind it, and has no comma");
  }
  const filter = match === undefined ? undefined : compileRulePattern(match, text);
  const replaced = from === undefined ? undefined : compileRulePattern(from, text);
  const refuse = (problem: string): NameRefusal => ({ reason: `the rule ${text} of ${SETTING} ${problem}` });
  return (parts) => {
    if (parts.length - 1 !== Number(count)) return undefined;
    const filled = tryFill(format, parts);
    if (filled === undefined) return refuse(`has a $ in its format that is none of $0 to $${Number(count)}`);
    if (filter?.matches(filled) === false) return undefined;
    const name = replaced === undefined ? filled : replaced.tryReplace(filled, to, everywhere === undefined ? "first" : "all");
    if (name === undefined) return refuse("has a $ in its replacement that names no group, or a \\ at its end");
    if (/[/@]/.test(name)) return refuse("leaves a / or an @ in the name");
    return letterCase === "L" ? name.toLowerCase() : letterCase === "U" ? name.toUpperCase() : name;
  };
}

function tryFill(format: string, parts: readonly string[]): string | undefined {
  const pieces = format.split(/\$(\d*)/).map((piece, index) => (index % 2 === 0 ? piece : parts[Number.parseInt(piece, 10)]));
  return pieces.includes(undefined) ? undefined : pieces.join("");
}

function compileRulePattern(pattern: string, rule: string): LinearPattern {
  const compiled = compilePattern(pattern);
  if (compiled.kind === "invalid-pattern") throw badRule(rule, `its pattern is wrong in RE2's syntax: ${compiled.reason}`);
  // Nested character classes and `&&` inside a class are rejected. RE2 accepts them, but with another meaning than Java does, so a
  // principal would map to another user than in Kafka.
  const unescaped = pattern.replace(/\\Q.*?(?:\\E|$)|\\./g, "x");
  if (/\[\^?\]?[^\]]*(?:\[|&&)/.test(unescaped)) throw badRule(rule, "write its character class without && and without a class inside it");
  return compiled;
}

function badRule(rule: string, remedy: string): Trouble {
  return mistake("config-bad-value", `${SETTING} has a rule that cannot be used: ${rule === "" ? "an empty one" : rule}`, remedy);
}
