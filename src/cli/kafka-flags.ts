/**
 * Lets Weir's subcommands accept the flags of Kafka's tools. For example, `weir topic --create --topic orders` does what `weir topic create
 * orders` does. The arguments are rewritten with the mappings in `kafka-tools.ts` before the library commander parses them. Arguments
 * without a mapping stay unchanged, so Weir's own options are not affected.
 */

import { usage } from "../base/trouble.ts";
import { DEFAULTS, type Flag, KAFKA_TOOLS, type KafkaTool, OPTIONS, type Piece } from "./kafka-tools.ts";

/**
 * Rewrites the flags of Kafka's tools in a command line to Weir's. `args` are the words after the program's name. Throws the Trouble
 * "usage" for a flag that Weir does not support.
 */
export function translateKafkaFlags(args: readonly string[]): readonly string[] {
  const [noun = "", ...rest] = args;
  const tool = Object.hasOwn(KAFKA_TOOLS, noun) ? KAFKA_TOOLS[noun] : undefined;
  return tool === undefined ? args : [noun, ...translate(noun, tool, rest)];
}

interface GivenFlag {
  readonly name: string;
  readonly flag: Flag;
  readonly value: string;
}

function translate(noun: string, tool: KafkaTool, args: readonly string[]): readonly string[] {
  const given = parse(tool, args);
  const subcommand = tool.subcommands === undefined ? undefined : takeSubcommand(noun, given);
  const pieces = given.flatMap((each): readonly Piece[] => {
    if (typeof each === "string") return [{ at: OPTIONS, words: [each] }];
    if ("remedy" in each.flag) throw usage(`Weir does not support ${each.name}`, each.flag.remedy);
    return each.flag.become(each.value, subcommand);
  });
  const isDropped = ({ at, words: [name, value] }: Piece): boolean =>
    value !== undefined &&
    pieces.some((other) => other.cancels === name || (at === DEFAULTS && other.at === OPTIONS && other.words[0] === name));
  const words = pieces
    .filter((piece) => !isDropped(piece))
    .sort((left, right) => left.at - right.at)
    .flatMap((piece) => piece.words);
  return subcommand === undefined ? words : [tool.subcommands?.[subcommand] ?? subcommand, ...words];
}

/**
 * Removes the subcommand from the arguments in `given`, and returns it. A flag such as `--create` can select the subcommand. Otherwise it
 * is the first argument that is not an option, because Kafka's tools accept some options before their subcommand.
 */
function takeSubcommand(noun: string, given: (string | GivenFlag)[]): string | undefined {
  const subcommands = new Set(
    given.flatMap((each) => (typeof each !== "string" && "subcommand" in each.flag ? (each.flag.subcommand ?? []) : [])),
  );
  let at = 0;
  while (subcommands.size === 0 && isOption(given[at])) at += String(given[at]).includes("=") ? 1 : 2;
  const word = given[at];
  if (typeof word === "string" && !isOption(word)) {
    given.splice(at, 1);
    subcommands.add(word);
  }
  if (subcommands.size > 1) throw usage(`${[...subcommands].join(" and ")} cannot be combined`, `run \`weir ${noun}\` once for each`);
  return [...subcommands][0];
}

const isOption = (word: string | GivenFlag | undefined): boolean => typeof word === "string" && word.startsWith("-");

/** Parses the arguments. Each flag of the Kafka tool becomes a `GivenFlag` with its value, and every other argument stays a string. */
function parse(tool: KafkaTool, args: readonly string[]): (string | GivenFlag)[] {
  const given: (string | GivenFlag)[] = [];
  for (let index = 0; index < args.length; index++) {
    const word = args[index] ?? "";
    if (word === "--") return [...given, ...args.slice(index)];
    const [, name = word, inline] = /^(--[^=]+)=(.*)$/s.exec(word) ?? [];
    const flag = Object.hasOwn(tool.flags, name) ? tool.flags[name] : undefined;
    if (flag === undefined) {
      given.push(word);
      continue;
    }
    const next = args[index + 1];
    const takesNext =
      inline === undefined && (flag.takes === "a value" || (flag.takes === "an optional value" && next?.startsWith("-") === false));
    if (takesNext && next === undefined) throw usage(`${name} has no value`, `write ${name} VALUE`);
    if (takesNext) index++;
    given.push({ name, flag, value: inline ?? (takesNext ? (next ?? "") : "") });
  }
  return given;
}
