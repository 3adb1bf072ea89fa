/**
 * Defines the options and the help of `weir consume`, and rejects invalid combinations of options. The implementation is loaded only when
 * the command runs.
 */

import type { Command } from "commander";
import { findNameDoubt, spellName } from "../../../base/text/name-doubt.ts";
import { invalidValue, usage } from "../../../base/trouble.ts";
import { DECODER_CHOICES, type DecoderChoice, isDecoderChoice } from "../../../client/records/plain-decoders.ts";
import type { RecordSearch } from "../../../client/records/record-filter.ts";
import { RECORD_PARTS } from "../../../config/topics/record-parts.ts";
import { GROUPS_TOPIC, isInternalTopicName } from "../../../config/topics/topic-names.ts";
import { isStdoutClosed } from "../../stdout.ts";
import { warn } from "../../terminal.ts";
import type { BrokerFlags, BrokerSession } from "../broker-session.ts";
import type { ChoiceFlags } from "../schemas/chosen-schemas.ts";
import { withRegistryOption } from "../schemas/schema-options.ts";
import { addRemote, collect, parseCount, parseDuration, parseNumber, parseOneOf, type Run } from "../subcommand-options.ts";
import type { Rendering } from "./print-records.ts";
import { type Format, PART_TOKENS, type Part, parseFormat, printsPart } from "./record-format.ts";
import { type RecordTemplate, separatesRecords } from "./record-template.ts";

const EXAMPLES = `
A format string has the tokens and escapes of kcat -f. End it with \\n, because a pipe or a file gets no other line feed.
  %k  key         %K  its length, or -1 for null     %t  topic         %T  timestamp in milliseconds
  %s  value       %S  its length, or -1 for null     %p  partition     %R  length of %s as 4 bytes, big-endian
  %h  headers, as name=value,name=value              %o  offset        %%  \\n  \\r  \\t  \\\\  \\xNN

Examples:
  weir consume greetings --from beginning --until-end
  weir consume orders --last 10
  weir consume orders --from -1h --to -10min --format json | jq .value
  weir consume orders --last 10 --format '%p:%o %k %s\\n'
  weir consume orders --until-end --key order-1234
  weir consume orders --last 5 --field customer.city=Basel
  weir consume orders --partition 0 --from 1000 --max-messages 10 --format key-value --key-decoder int64
  weir consume orders                                     new records, until Ctrl-C
  weir consume orders --group export --until-end          what is new since the last run
  weir consume jobs --share-group workers                 take records from a queue
  weir consume orders --decode | jq .id                   Avro, Protobuf and JSON Schema as JSON
  weir consume orders --value-schema shop.proto --value-message Order

The flags of kafka-console-consumer.sh work too.`;

interface ConsumeFlags extends BrokerFlags, ChoiceFlags {
  readonly partition: readonly number[];
  readonly from?: string;
  readonly to?: string;
  readonly last?: number;
  readonly follow: boolean;
  readonly maxMessages?: number;
  readonly untilEnd: boolean;
  readonly timeoutMs?: number;
  readonly isolation?: string;
  readonly filter: readonly string[];
  readonly regex: readonly string[];
  readonly key?: string;
  readonly field: readonly string[];
  readonly header: readonly string[];
  readonly format?: Format;
  readonly keySeparator?: string;
  readonly nullMarker?: string;
  readonly group?: string;
  readonly shareGroup?: string;
  readonly acknowledge?: string;
  readonly decode?: boolean;
  readonly keyDecoder?: DecoderChoice;
  readonly valueDecoder?: DecoderChoice;
  readonly headerDecoder: readonly string[];
}

const parseIsolation = parseOneOf("--isolation", ["read_committed", "read_uncommitted"]);

const parseDecoder = (option: string) => (text: string) => {
  if (isDecoderChoice(text)) return text;
  throw invalidValue(option, text, `use one of ${DECODER_CHOICES.join(", ")}`);
};

function readHeaderDecoders({ headerDecoder }: ConsumeFlags): ReadonlyMap<string | undefined, DecoderChoice> {
  return new Map(
    headerDecoder.map((text) => {
      const at = text.lastIndexOf("=");
      return [at < 0 ? undefined : text.slice(0, at), parseDecoder("--header-decoder")(text.slice(at + 1))];
    }),
  );
}

function readSearches(flags: ConsumeFlags): readonly RecordSearch[] {
  const headerDecoders = readHeaderDecoders(flags);
  const byText = (type: "text" | "regex", option: string) => (text: string) => {
    if (text === "") throw invalidValue(option, text, "every record contains it, so leave it out");
    return { type, text };
  };
  const byName = (type: "field" | "header") => (given: string) => {
    const [, name = given, text] = /^(.*?)=(.*)$/s.exec(given) ?? [];
    if (text === "") throw invalidValue(`--${type}`, given, `write a value after the =, or only ${name} for any value`);
    const doubt = findNameDoubt(name);
    if (text === undefined && name.includes(":")) warn(`--${type} takes ${spellName(name)} as a name; for a value, write NAME=VALUE`);
    else if (text?.startsWith("=")) warn(`--${type} takes the second = as part of the value`);
    else if (doubt !== undefined) warn(`--${type} ${spellName(name)} ${doubt.text}`);
    const decoder = type === "header" ? (headerDecoders.get(name) ?? headerDecoders.get(undefined)) : undefined;
    return { type, name, text: text ?? "", decoder };
  };
  return [
    ...(flags.key === undefined ? [] : [{ type: "key" as const, text: flags.key, decoder: flags.keyDecoder }]),
    ...flags.header.map(byName("header")),
    ...flags.field.map(byName("field")),
    ...flags.filter.map(byText("text", "--filter")),
    ...flags.regex.map(byText("regex", "--regex")),
  ];
}

function checkShareFlags(flags: ConsumeFlags, searches: readonly RecordSearch[]): void {
  const { shareGroup, acknowledge, partition, untilEnd } = flags;
  if (shareGroup === undefined) {
    if (acknowledge !== undefined) throw usage("--acknowledge needs a share group", "add --share-group");
    return;
  }
  for (const name of ["from", "last"] as const)
    if (flags[name] !== undefined)
      throw usage(
        `a share group has its own start, so --${name} has no effect`,
        "set share.auto.offset.reset of a new group, or use `weir group reset`",
      );
  if (partition.length > 0) throw usage("a share group assigns the partitions, so --partition has no effect", "leave it out");
  if (untilEnd || flags.to !== undefined)
    throw usage(
      "a share group has no end, because records can be delivered again",
      `use --timeout-ms instead of ${untilEnd ? "--until-end" : "--to"}`,
    );
  if (flags.isolation !== undefined) throw usage("a share group has its own isolation level", "set share.isolation.level of the group");
  if (searches.length > 0) throw usage("with a filter, a share group would lose the records that do not match", "leave out --share-group");
  if (isStdoutClosed())
    throw usage("stdout is closed, so records would be acknowledged that nobody has seen", "to discard them, redirect stdout to /dev/null");
}

function checkGroupFlags({ group, shareGroup, last }: ConsumeFlags, searches: readonly RecordSearch[]): void {
  if (group === undefined) return;
  if (group === "") throw invalidValue("--group", group, "name a group, or leave it out");
  if (shareGroup !== undefined) throw usage("--group and --share-group cannot be combined", "use one of them");
  if (last !== undefined || searches.length > 0)
    throw usage(
      `with ${last === undefined ? "a filter" : "--last"}, the group would skip records that were not printed`,
      "leave out --group",
    );
  if (isStdoutClosed())
    throw usage("stdout is closed, so records would be committed that nobody has seen", "to discard them, redirect stdout to /dev/null");
}

function checkSchemaFlags(flags: ConsumeFlags): void {
  for (const part of RECORD_PARTS) {
    if (flags[`${part}Schema`] === undefined) {
      if (flags[`${part}Message`] !== undefined) throw usage(`--${part}-message needs a schema`, `add --${part}-schema`);
    } else if (flags.decode === false || flags[`${part}Decoder`] !== undefined) {
      throw usage(
        `--${part}-schema cannot be combined with ${flags.decode === false ? "--no-decode" : `--${part}-decoder`}`,
        "use one of them",
      );
    }
  }
}

/**
 * Rejects options such as `--key-decoder` and `--value-schema` if they would have no effect, because that part of the record is neither
 * printed nor searched.
 */
function checkDecodingFlags(flags: ConsumeFlags, format: Format, searches: readonly RecordSearch[]): void {
  const isSearched = (part: Part): boolean =>
    searches.some(({ type }) => (part === "headers" ? type === "header" : type !== "header" && (part === "key" || type !== "key")));
  const isUsed = (part: Part): boolean => printsPart(format, part) || isSearched(part);
  const expectUsed = (part: Part, option: string, given: unknown): void => {
    if (given === undefined || isUsed(part)) return;
    const remedy =
      typeof format === "string" ? `add --format ${part === "key" ? "key-value" : "json"}` : `add ${PART_TOKENS[part]} to --format`;
    throw usage(`${part === "headers" ? part : `${part}s`} are not printed, so ${option} has no effect`, remedy);
  };
  for (const part of RECORD_PARTS) {
    expectUsed(part, `--${part}-schema`, flags[`${part}Schema`]);
    expectUsed(part, `--${part}-decoder`, flags[`${part}Decoder`]);
  }
  expectUsed("headers", "--header-decoder", flags.headerDecoder[0]);
  if (!flags.decode) return;
  const printed = RECORD_PARTS.filter((part) => printsPart(format, part));
  if (printed.length === 0 && !isUsed("key"))
    throw usage("keys and values are not printed, so --decode has no effect", "add %s to --format");
  if (printed.length > 0 && printed.every((part) => flags[`${part}Decoder`] !== undefined))
    throw usage(`--${printed.at(-1)}-decoder replaces the schema, so --decode has no effect`, "use one of them");
}

function checkTemplateFlags(flags: ConsumeFlags, template: RecordTemplate): void {
  if (flags.output === "json") throw usage("a format string and --output json differ", "use one of them");
  if (flags.keySeparator !== undefined)
    throw usage("a format string has its own separators, so --key-separator has no effect", "write the separator between %k and %s");
  if (flags.nullMarker !== undefined && !Object.values(PART_TOKENS).some((token) => template.includes(token)))
    throw usage("the format string has no %k, %s or %h, so --null-marker has no effect", "leave it out");
  const isOneRecord = flags.maxMessages === 1 || (flags.last === 1 && !flags.follow);
  if (!separatesRecords(template) && !isOneRecord && process.stdout.isTTY !== true)
    warn("nothing separates the records; for a line each, end --format with \\n");
}

const choosesSchema = ({ keySchema, valueSchema }: ConsumeFlags): boolean => (keySchema ?? valueSchema) !== undefined;

function checkFlags(flags: ConsumeFlags, format: Format, searches: readonly RecordSearch[]): void {
  checkGroupFlags(flags, searches);
  checkShareFlags(flags, searches);
  checkSchemaFlags(flags);
  if (typeof flags.format === "object") checkTemplateFlags(flags, flags.format);
  checkDecodingFlags(flags, format, searches);
  if (flags.follow && (flags.untilEnd || flags.to !== undefined))
    throw usage(`--follow waits for new records, and ${flags.untilEnd ? "--until-end" : "--to"} does not`, "use one of them");
  if (flags.last !== undefined && !flags.follow && flags.timeoutMs !== undefined)
    throw usage("--last does not wait for records, so --timeout-ms has no effect", "add --follow, or leave it out");
  if ((flags.last ?? flags.to) !== undefined && (flags.from === "latest" || flags.from === "end"))
    throw usage(`no record lies after --from ${flags.from}`, "leave it out");
  if (flags.nullMarker !== undefined && (format === "json" || format === "csv"))
    throw usage(`${format} marks null itself, so --null-marker has no effect`, "leave it out");
  if (flags.output === "json" && flags.format === "csv") throw usage("--format csv and --output json differ", "use one of them");
  // The next two combinations of options are only warnings, because the output is still what its format promises. Kafka's console consumer
  // also ignores a key separator if keys are not printed.
  if (flags.output === "json" && (flags.format ?? "json") !== "json") warn("--format has no effect with --output json");
  else if (flags.keySeparator !== undefined && format !== "key-value") warn("--key-separator has no effect without --format key-value");
}

/** Chooses how records are printed. By default they are decoded only for a terminal or for CSV, so that programs get the raw bytes. */
function readRendering(topic: string, flags: ConsumeFlags): Rendering {
  const { decode, schemaRegistry, keySeparator = "\t", nullMarker } = flags;
  const isTerminal = process.stdout.isTTY === true;
  const isForPeople = isTerminal || flags.format === "csv";
  const decoding =
    (decode ?? (schemaRegistry !== undefined || choosesSchema(flags)))
      ? "needed"
      : decode === undefined && isForPeople
        ? "optional"
        : undefined;
  // Decoded records of internal topics are printed with their keys, because the value alone does not say which group or transaction it is
  // about.
  const usual = decoding !== undefined && isInternalTopicName(topic) ? "key-value" : "value";
  return {
    topic,
    format: flags.output === "json" ? "json" : (flags.format ?? usual),
    keySeparator,
    nullMarker,
    decoding,
    decoders: { key: flags.keyDecoder, value: flags.valueDecoder, headers: readHeaderDecoders(flags) },
    searches: readSearches(flags),
    searchesDecoded: decode !== false,
    isTerminal,
  };
}

export function addConsumeSubcommand(program: Command, run: Run): void {
  const collectPartition = (text: string, previous: readonly number[]): readonly number[] => [
    ...previous,
    parseNumber("--partition")(text),
  ];
  const verb = addRemote(program, "consume <topic>", "print records to stdout")
    .option("--partition <number>", "read this partition; can be repeated (default: all)", collectPartition, [])
    .option("--from <place>", "where to start: beginning, latest, an offset, a time, -1h, or @MILLISECONDS (default: latest)")
    .option("--to <place>", "exit before this position, or at the end; --from then defaults to beginning")
    .option("--last <count>", "print the newest records of all partitions together, and exit", parseCount("--last"))
    .option("--follow", "after --last, continue with new records", false)
    .option("--max-messages <count>", "exit after this number of records", parseCount("--max-messages"))
    .option("--until-end", "exit at the offsets where the topic ends now; a filter or a new group then starts at the beginning", false)
    .option("--timeout-ms <ms>", "exit when no record arrives for this time, such as 30s", parseDuration("--timeout-ms", 1))
    .option("--isolation <level>", "read_uncommitted also prints aborted and open transactions (default: read_committed)", parseIsolation)
    .option("--key <key>", "only records with exactly this key")
    .option("--field <path=value>", "only records with this JSON field; a record must match all filters", collect, [])
    .option("--header <name=value>", "only records with this header", collect, [])
    .option("--filter <text>", "only records that contain this text, ignoring case", collect, [])
    .option("--regex <pattern>", "only records that match this RE2 pattern", collect, [])
    .option(
      "--format <form>",
      "value, key-value, json (for weir produce, with every byte), csv, or a format string (default: value)",
      parseFormat,
    )
    .option("--key-separator <text>", "text between key and value (default: a tab)")
    .option("--null-marker <text>", "print this for a null key or value (default: null for the key of key-value, otherwise nothing)")
    .option("--key-decoder <decoder>", `how keys are shown: ${DECODER_CHOICES.join(", ")}`, parseDecoder("--key-decoder"))
    .option("--value-decoder <decoder>", "how values are shown; takes the same decoders", parseDecoder("--value-decoder"))
    .option("--header-decoder <[name=]decoder>", "how all headers are shown, or the named one; can be repeated", collect, [])
    .option("--group <group>", "continue at the offsets of this group, and commit what is printed; --from applies where it has none")
    .option("--share-group <group>", "join this share group, and acknowledge each record after it is printed")
    .option("--acknowledge <type>", "with --share-group: accept, release or reject (default: accept)")
    .option(
      "--decode",
      `print records with a schema and of ${GROUPS_TOPIC} as JSON (default: on a terminal, in csv, or with --schema-registry)`,
    )
    .option("--no-decode", "print and search the raw bytes")
    .option("--value-schema <subject[:version]>", "decode values without a schema id, such as plain Protobuf or Avro, by this schema")
    .option("--value-message <name>", "the Protobuf message of values, if the schema has several")
    .option("--key-schema <subject[:version]>", "decode keys without a schema id by this schema")
    .option("--key-message <name>", "the Protobuf message of keys");
  withRegistryOption(verb)
    .addHelpText("after", EXAMPLES)
    .action((topic: string, flags: ConsumeFlags) => {
      const rendering = readRendering(topic, flags);
      checkFlags(flags, rendering.format, rendering.searches);
      const { partition: partitions, to, last, maxMessages, timeoutMs, shareGroup: group, acknowledge = "accept" } = flags;
      const isBounded = (to ?? last) !== undefined;
      // Without --from, the command normally starts at "latest". It starts at the beginning in two cases:
      // - With --to or --last.
      // - With --until-end, if there is also a filter or a group. From "latest", the filter would find nothing, and a new group would skip
      //   all records.
      const isFromStart = isBounded || (flags.untilEnd && (rendering.searches.length > 0 || flags.group !== undefined));
      const common = { ...rendering, maxMessages, timeoutMs };
      const range = {
        partitions,
        from: flags.from ?? (isFromStart ? "beginning" : "latest"),
        to,
        last,
        untilEnd: flags.untilEnd || (isBounded && !flags.follow),
        group: flags.group,
        hasFrom: flags.from !== undefined,
        isCommitted: flags.isolation !== "read_uncommitted",
      };
      const consume = async (session: BrokerSession, decodeBySchema?: Rendering["decodeBySchema"]) =>
        group === undefined
          ? (await import("./consume-command.ts")).consume(session, { ...common, ...range, decodeBySchema })
          : (await import("../groups/share-consume.ts")).consumeShared(session, { ...common, group, acknowledge, decodeBySchema });
      return run(
        flags,
        async (session) =>
          choosesSchema(flags)
            ? (await import("../schemas/chosen-schemas.ts")).withChosenSchemas(session, topic, flags, (decode) => consume(session, decode))
            : consume(session),
        rendering.decoding ?? (rendering.searches.length > 0 ? "optional" : undefined),
      );
    });
}
