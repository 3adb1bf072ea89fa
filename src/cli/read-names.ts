/**
 * Reads the names of topics, groups, users and the like before a command runs, by the rule of `base/text/typed-name.ts`. It warns of each
 * name that it trims, and of each that is probably mistyped.
 */
import type { Command } from "commander";
import { findNameDoubt, spellName } from "../base/text/name-doubt.ts";
import { toPrincipal, trimName } from "../base/text/typed-name.ts";
import { warn } from "./terminal.ts";

const NAME_ARGUMENT = /^(name|source|topic|group|subject|partition)s?$/;
const NAME_OPTION =
  /^--(as|alias|exclude|user|tenant|(remove-)?(admin|client)|client-id|(.*-)?principal|(with-|share-|remove-)?group(-prefix)?|topic(-prefix)?|transactional-id(-prefix)?)$/;
/** The commands that store the names which they are given. */
const STORING_COMMAND = /^(\w+ create|acl (add|grant)|group copy|schema register|tenant set)$/;
/** The arguments and options of those commands that select something which exists. */
const SELECTING = /^(source$|--remove-)/;
/** No name of these things can contain a space. An ACL can have any name, though. */
const SPACELESS = /^(--)?(topics?|tenant|link|as|exclude)$/;
/** Matches a list of partitions, as in orders:0,3. */
const PARTITIONS = /:\d+(,\d+)*$/;

export function readNames(command: Command): void {
  for (const [place, argument] of command.registeredArguments.entries()) {
    if (!NAME_ARGUMENT.test(argument.name())) continue;
    const forList = argument.variadic ? "separate names with spaces" : "run the command once for each";
    command.processedArgs[place] = mapNames(command.processedArgs[place], (typed) => readName(typed, argument.name(), command, forList));
  }
  for (const option of command.options) {
    const { long = "", defaultValue } = option;
    const given: unknown = command.getOptionValue(option.attributeName());
    if (!NAME_OPTION.test(long) || listNames(given).length === 0) continue;
    const forList = Array.isArray(defaultValue) ? `repeat ${long} for each` : "run the command once for each";
    const names = mapNames(given, (typed) => completePrincipal(readName(typed, long, command, forList), long));
    command.setOptionValueWithSource(option.attributeName(), names, "cli");
    if (command.parent?.name() === "acl") for (const name of listNames(names)) warnOfStar(name, long, command);
  }
}

function mapNames(value: unknown, read: (typed: string) => string): unknown {
  if (Array.isArray(value)) return value.map((each) => mapNames(each, read));
  return typeof value === "string" ? read(value) : value;
}

/** `place` is the name of the argument, or the option with its dashes. */
function readName(typed: string, place: string, command: Command, forList: string): string {
  const name = (isTrimmed(place, command) && trimName(typed)) || typed;
  if (name !== typed) warn(`${spellName(typed)} is read as ${spellName(name)}`);
  warnOfDoubt(name, forList);
  return name;
}

function isTrimmed(place: string, command: Command): boolean {
  if (command.getOptionValue("asTyped") === true) return false;
  const parent = command.parent?.name() ?? "";
  if (STORING_COMMAND.test(`${parent} ${command.name()}`) && !SELECTING.test(place)) return true;
  return parent !== "acl" && SPACELESS.test(/^(names?|source)$/.test(place) ? parent : place);
}

/** Lets the options of Kafka's tools take a user without "User:". Any text before a colon is the principal's type, as in those tools. */
function completePrincipal(name: string, option: string): string {
  const isEveryResource = option === "--user-principal" && name === "*";
  return option.endsWith("principal") && /^[^:]+$/.test(name) && !isEveryResource ? toPrincipal(name) : name;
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
 * `pay.*` stands for all users of the tenant `pay`, but only in an ACL on a topic that is shared with them.
 */
function namesReaders(name: string, command: Command): boolean {
  const prefix = /^(?:User:)?([a-z0-9]+\.)\*$/.exec(name)?.[1];
  if (prefix === undefined) return false;
  const topics = ["topic", "topicPrefix"].flatMap((option) => listNames(command.getOptionValue(option)));
  return !["grant", "add"].includes(command.name()) || topics.some((topic) => topic !== "*" && !topic.startsWith(prefix));
}
