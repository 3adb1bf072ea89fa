/**
 * Defines the options and the help of `weir produce`, and rejects invalid combinations of options. The implementation is loaded only when
 * the command runs.
 */

import type { Command } from "commander";
import { findNameDoubt, spellName } from "../../../base/text/name-doubt.ts";
import { invalidValue, usage } from "../../../base/trouble.ts";
import { ALLOWABLE_CODES } from "../../../client/records/write-refusal.ts";
import type { RecordHeader } from "../../../protocol/records.ts";
import { warn } from "../../terminal.ts";
import type { BrokerFlags } from "../broker-session.ts";
import { type RecordSchemaFlags, readRecordSchemas, withRecordSchemaOptions } from "../schemas/schema-options.ts";
import { addRemote, collect, parseDuration, parseNumber, type Run } from "../subcommand-options.ts";
import type { InputArguments } from "./produce-input.ts";

const EXAMPLES = `
Examples:
  printf 'one\\ntwo\\n' | weir produce greetings
  printf 'k1:v1\\nk2:v2\\n' | weir produce orders --key-separator : --header source=shop --compression zstd
  echo k1 | weir produce orders --tombstone               delete a key of a compacted topic
  weir produce orders --format json < orders.ndjson       import what weir consume or the console has exported
  weir produce orders --split none < order.json           one record for the file; --split array: one for each item
  weir produce orders --output json < records.txt         print the number of records when all are acknowledged
  echo remind | weir produce jobs --delay-ms 10min        for a share group with weir.delayed.delivery=true
  echo '{"id":1}' | weir produce orders                   encoded by the schema of orders-value, if that exists

The flags of kafka-console-producer.sh work too.`;

interface ProduceFlags extends BrokerFlags, RecordSchemaFlags {
  readonly format: string;
  readonly split?: string;
  readonly keySeparator?: string;
  readonly header: readonly string[];
  readonly parseHeaders?: true;
  readonly headersDelimiter?: string;
  readonly headersSeparator?: string;
  readonly headersKeySeparator?: string;
  readonly nullMarker?: string;
  readonly tombstone?: true;
  readonly partition?: number;
  readonly partitioner?: string;
  readonly allow: readonly string[];
  readonly keepPartitions: boolean;
  readonly keepTimestamps: boolean;
  readonly acks: string;
  readonly compression: string;
  readonly idempotence: boolean;
  readonly deliverAt?: string;
  readonly delayMs?: number;
  readonly raw?: true;
  readonly schema?: boolean;
}

const HEADER_SEPARATORS = ["headersDelimiter", "headersSeparator", "headersKeySeparator"] as const;
const SEPARATORS = ["keySeparator", ...HEADER_SEPARATORS] as const;
const OF_PLAIN_LINES = [...SEPARATORS, "parseHeaders", "nullMarker", "tombstone", "raw"] as const;

const toOption = (name: string): string => `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

function readLayout(flags: ProduceFlags): InputArguments["layout"] {
  const { format, keySeparator, nullMarker, headersDelimiter = "\t", headersSeparator = ",", headersKeySeparator = ":" } = flags;
  const findGiven = (names: readonly (keyof ProduceFlags)[]) => names.find((name) => flags[name] !== undefined);
  if (format === "json") {
    const needless = findGiven(OF_PLAIN_LINES);
    if (needless !== undefined) throw usage(`${toOption(needless)} has no effect with --format json`, "leave it out");
    return "json";
  }
  if (format !== "text") throw invalidValue("--format", format, "use text or json; a CSV file cannot be imported");
  if (!flags.keepPartitions || !flags.keepTimestamps)
    throw usage(
      `plain lines have no ${flags.keepPartitions ? "timestamps" : "partitions"} to keep`,
      "to import an export, add --format json",
    );
  const empty = SEPARATORS.find((name) => flags[name] === "");
  if (empty !== undefined) throw invalidValue(toOption(empty), "", "use at least one character");
  if (flags.tombstone && keySeparator !== undefined)
    throw usage(
      "with --tombstone each line is a key, so --key-separator has no effect",
      "for tombstones among other records, use --null-marker",
    );
  const unused = flags.parseHeaders ? undefined : findGiven(HEADER_SEPARATORS);
  if (unused !== undefined) throw usage(`${toOption(unused)} has no effect, because lines have no headers`, "add --parse-headers");
  if (flags.parseHeaders && new Set([headersDelimiter, headersSeparator, headersKeySeparator]).size < 3)
    throw usage("two separators of the headers are the same", `change one of ${HEADER_SEPARATORS.map(toOption).join(", ")}`);
  const headers = flags.parseHeaders && { delimiter: headersDelimiter, separator: headersSeparator, keySeparator: headersKeySeparator };
  return { keySeparator, headers, nullMarker, isTombstone: flags.tombstone === true };
}

function readSplit(flags: ProduceFlags): InputArguments["split"] {
  const { split } = flags;
  if (split === undefined || split === "lines") return split;
  if (split !== "array" && split !== "none") throw invalidValue("--split", split, "use lines, array or none");
  const needless = (["keySeparator", "parseHeaders", "tombstone"] as const).find((name) => flags[name] !== undefined);
  if (needless !== undefined)
    throw usage(
      `${toOption(needless)} is for lines, and cannot be combined with --split ${split}`,
      "for records with keys, use --format json",
    );
  return split;
}

function readHeaders({ header, nullMarker }: ProduceFlags): readonly RecordHeader[] {
  return header.map((text) => {
    const at = text.indexOf("=");
    if (at < 1) throw invalidValue("--header", text, "write NAME=VALUE");
    const [key, value] = [text.slice(0, at), text.slice(at + 1)];
    const doubt = findNameDoubt(key);
    if (doubt !== undefined) warn(`--header ${spellName(key)} ${doubt.text}`);
    if (/^[^,=]*, ?[\w.-]+=/.test(value)) warn(`--header ${spellName(text)} is taken as one header; repeat --header for each`);
    return { key, value: value === nullMarker ? null : Buffer.from(value) };
  });
}

function readSchemas(flags: ProduceFlags): InputArguments["schemas"] {
  const { schema, format, tombstone, raw } = flags;
  const hasKeys = format === "json" || tombstone === true || flags.keySeparator !== undefined;
  const named = readRecordSchemas(flags, hasKeys);
  const hasOtherPart = hasKeys && !tombstone && (named?.key && named.value) === undefined;
  if (named !== undefined && (schema === true || (schema === false && !hasOtherPart)))
    throw usage(`--${schema ? "" : "no-"}schema cannot be combined with a schema that is named`, "use one of them");
  if (named?.value !== undefined && tombstone)
    throw usage("a tombstone has no value that a schema could encode", "leave out the value's schema");
  const others = schema ? "forced" : schema === false || raw ? "raw" : "default";
  if (flags.schemaRegistry !== undefined && named === undefined && others === "raw")
    throw usage("--schema-registry has no effect without a schema", "add --schema or --value-schema");
  return { named, others };
}

function readAllowed({ allow }: ProduceFlags): readonly string[] {
  const unknown = allow.find((code) => !ALLOWABLE_CODES.some((known) => known === code));
  if (unknown !== undefined) throw invalidValue("--allow", unknown, `use one of ${ALLOWABLE_CODES.join(", ")}`);
  return allow;
}

export function addProduceSubcommand(program: Command, run: Run): void {
  const command = addRemote(program, "produce <topic>", "write a record for each line of stdin")
    .option("--format <form>", "text, or json for the lines of weir consume --format json and of the console's export", "text")
    .option(
      "--split <how>",
      "lines, array for a record from each item of a JSON array, or none for one record from all of stdin (default: lines, or indented objects)",
    )
    .option("--key-separator <text>", "text between key and value of a line (default: lines have no key)")
    .option("--header <name=value>", "a header for each record; can be repeated", collect, [])
    .option("--parse-headers", "each line begins with its headers, as in a:1,b:2 and a tab")
    .option("--headers-delimiter <text>", "text after those headers (default: a tab)")
    .option("--headers-separator <text>", "text between headers (default: a comma)")
    .option("--headers-key-separator <text>", "text between a header's name and value (default: a colon)")
    .option("--null-marker <text>", "a key, value or header value that equals this text is null")
    .option("--tombstone", "each line is a key, and its value is null")
    .option("--partition <number>", "write to this partition (default: chosen by key, or at random)", parseNumber("--partition"))
    .option("--partitioner <name>", "murmur2 (Java), crc32 (librdkafka) or fnv1a (Sarama) (default: as the topic's keys, or murmur2)")
    .option("--allow <code>", `write in spite of a refusal: ${ALLOWABLE_CODES.join(", ")}; can be repeated`, collect, [])
    .option("--no-keep-partitions", "with --format json: ignore the partitions of the lines")
    .option("--no-keep-timestamps", "with --format json: give each record the current time")
    .option("--acks <which>", "acknowledgements to wait for: all, 1 or 0", "all")
    .option("--compression <codec>", "none, gzip, snappy, lz4 or zstd", "none")
    .option("--no-idempotence", "allow a retry to write a record twice")
    .option("--deliver-at <time>", "set the header weir.deliver-at: a time such as 2026-05-01T12:00:00Z or 03:00, or @MILLISECONDS")
    .option("--delay-ms <ms>", "set weir.deliver-at to this long after each line is read", parseDuration("--delay-ms", 0))
    .option("--raw", "keep all bytes of each line: a byte order mark, UTF-16 and a carriage return at its end")
    .option("--schema", "encode JSON by the schemas of TOPIC-value and TOPIC-key (default: unless the topic's records have no schema ids)")
    .option("--no-schema", "write raw bytes, also if the topic has a schema");
  withRecordSchemaOptions(command)
    .addHelpText("after", EXAMPLES)
    .action(async (topic: string, flags: ProduceFlags) => {
      const { partition, partitioner, acks, compression, idempotence: isIdempotent, deliverAt, delayMs } = flags;
      if (partition !== undefined && partitioner !== undefined)
        throw usage("--partitioner has no effect with --partition", "use one of them");
      const input: InputArguments = {
        topic,
        layout: readLayout(flags),
        split: readSplit(flags),
        headers: readHeaders(flags),
        keepsPartitions: flags.keepPartitions && partition === undefined,
        keepsTimestamps: flags.keepTimestamps,
        isRaw: flags.raw === true,
        schemas: readSchemas(flags),
        isTyped: (await import("node:tty")).isatty(0),
      };
      const args = { ...input, partition, partitioner, allowed: readAllowed(flags), acks, compression, isIdempotent, deliverAt, delayMs };
      const { named, others } = input.schemas;
      const needsRegistry = named !== undefined || others === "forced" || flags.schemaRegistry !== undefined;
      return run(
        flags,
        async (session) => (await import("./produce-command.ts")).produce(session, args, () => Bun.stdin.stream()),
        needsRegistry ? "needed" : others === "raw" ? undefined : "optional",
      );
    });
}
