/**
 * Warns of names of topics, groups and the like that are probably mistyped, before a command runs. The command still uses them as given,
 * because such a name can exist.
 */
import type { Command } from "commander";
import { findNameDoubt, spellName } from "../base/text/name-doubt.ts";
import { warn } from "./terminal.ts";

const NAME_ARGUMENT = /^(name|source|topic|group|subject|partition)s?$/;
const NAME_OPTION = /^--(as|alias|exclude|user|(.*-)?principal|(with-|share-)?group(-prefix)?|topic(-prefix)?|transactional-id(-prefix)?)$/;
/** Matches a list of partitions, as in orders:0,3. */
const PARTITIONS = /:\d+(,\d+)*$/;

export function warnOfDoubtfulNames(command: Command): void {
  for (const [place, argument] of command.registeredArguments.entries()) {
    if (!NAME_ARGUMENT.test(argument.name())) continue;
    const forList = argument.variadic ? "separate names with spaces" : "run the command once for each";
    for (const name of listNames(command.processedArgs[place])) warnOfDoubt(name, forList);
  }
  for (const option of command.options) {
    const { long = "", defaultValue } = option;
    if (!NAME_OPTION.test(long)) continue;
    const forList = Array.isArray(defaultValue) ? `repeat ${long} for each` : "run the command once for each";
    for (const name of listNames(command.getOptionValue(option.attributeName()))) {
      warnOfDoubt(name, forList);
      if (command.parent?.name() === "acl") warnOfStar(name, long, command);
    }
  }
}

const listNames = (value: unknown): readonly string[] => [value].flat().filter((each) => typeof each === "string");

function warnOfDoubt(name: string, forList: string): void {
  const doubt = findNameDoubt(name.replace(PARTITIONS, ""));
  if (doubt !== undefined) warn(`${spellName(name)} ${doubt.text}${doubt.kind === "list" ? `; ${forList}` : ""}`);
}

/** Warns of a `*` inside a name in an ACL. It is a wildcard only if it stands alone. */
function warnOfStar(name: string, option: string, command: Command): void {
  const isPrefix = option.endsWith("-prefix") || command.getOptionValue("resourcePatternType") === "prefixed";
  if (!name.includes("*") || (!isPrefix && /^(User:)?\*$/.test(name))) return;
  if (/user|principal/.test(option) && namesReaders(name, command)) return;
  const offers = (long: string): boolean => command.options.some((each) => each.long === long);
  const prefixed = offers(`${option}-prefix`) ? `${option}-prefix` : "--resource-pattern-type prefixed";
  const remedy = isPrefix ? "; write the prefix without it" : /user|principal/.test(option) ? "" : `; use ${prefixed} without the star`;
  warn(`the star in ${spellName(name)} is taken as part of the name${remedy}`);
}

/**
 * Returns whether `name` is a principal of the form `TENANT.*` whose star really is a wildcard, so that it needs no warning. For example,
 * `pay.*` stands for all users of the tenant `pay`, but only in an ACL on a topic that another tenant shares with them.
 */
function namesReaders(name: string, command: Command): boolean {
  const prefix = /^(?:User:)?([a-z0-9]+\.)\*$/.exec(name)?.[1];
  if (prefix === undefined) return false;
  const topics = ["topic", "topicPrefix"].flatMap((option) => listNames(command.getOptionValue(option)));
  return !["grant", "add"].includes(command.name()) || topics.some((topic) => topic.includes(".") && !topic.startsWith(prefix));
}
