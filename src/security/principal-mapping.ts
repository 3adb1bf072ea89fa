/**
 * Implements `ssl.principal.mapping.rules`, which derives a client's user name from the subject of its certificate, as Kafka's
 * SslPrincipalMapper does. The rules are separated by commas. `DEFAULT` gives the subject itself. `RULE:PATTERN/REPLACEMENT/` may be
 * followed by `L` or `U` for lower or upper case. The first rule whose pattern matches the whole subject applies. Patterns have RE2's
 * syntax (`base/linear-pattern.ts`) and match in linear time, because clients choose the subject.
 */
import { compilePattern } from "../base/linear-pattern.ts";
import { mistake, type Trouble } from "../base/trouble.ts";

/** A mapping returns undefined if no rule matches. The client must then be rejected. */
export type PrincipalMapping = (subject: string) => string | undefined;

const RULE = /(DEFAULT)|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?).*?|(.*?)/.source;
const RULES = new RegExp(`\\s*(${RULE})\\s*(,\\s*|$)`, "g");

/** Parses the value of `ssl.principal.mapping.rules`. Throws Trouble "config-bad-value" if a rule is malformed. */
export function parsePrincipalRules(text: string): PrincipalMapping {
  const rules = [...text.trim().matchAll(RULES)].flatMap(([, whole = "", byDefault, pattern, replacement = "", letterCase]) => {
    if (byDefault !== undefined) return [(subject: string): string | undefined => subject];
    if (whole === "") return [];
    // The regular expression also matches a rule with trailing text. To reject such a rule, rebuild it from its parts and compare the two.
    if (whole === `RULE:${pattern}/${replacement}/${letterCase}`) return [makeRule(pattern ?? "", replacement, letterCase ?? "", whole)];
    throw badRule(whole, "each rule is DEFAULT or RULE:PATTERN/REPLACEMENT/, perhaps with L or U behind it");
  });
  return (subject) => {
    for (const rule of rules) {
      const name = rule(subject);
      if (name !== undefined) return name;
    }
    return undefined;
  };
}

function makeRule(pattern: string, replacement: string, letterCase: string, whole: string): PrincipalMapping {
  const compiled = compilePattern(pattern);
  if (compiled.kind === "invalid-pattern") throw badRule(whole, `its pattern is wrong: ${compiled.reason}`);
  const groups = compiled.groupCount;
  // As in Kafka, a reference to a capture group that does not exist is literal text. If the pattern has fewer than twelve groups, `$12`
  // means group 1 followed by the digit 2.
  const escaped = replacement.replace(/\$(\d+)/g, (reference: string, group: string) => {
    let number = Number(group);
    while (number > groups && number >= 10) number = Math.floor(number / 10);
    return number > groups ? `\\${reference}` : reference;
  });
  return (subject) => {
    if (!compiled.matches(subject)) return undefined;
    const name = compiled.tryReplace(subject, escaped, "all");
    if (name === undefined) throw badRule(whole, "its replacement has a $ that names no group");
    return letterCase === "L" ? name.toLowerCase() : letterCase === "U" ? name.toUpperCase() : name;
  };
}

function badRule(rule: string, remedy: string): Trouble {
  return mistake("config-bad-value", `ssl.principal.mapping.rules has a rule that cannot be used: ${rule}`, remedy);
}
