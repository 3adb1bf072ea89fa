/** `weir produce` and `weir consume`: their options and help. What they do is loaded when one is run. */

import type { Command } from "commander";
import { usage } from "../../../base/trouble.ts";
import { isStdoutClosed } from "../../stdout.ts";
import { warn } from "../../terminal.ts";
import type { BrokerFlags } from "../broker-session.ts";
import { type RecordSchemaFlags, readRecordSchemas, withRecordSchemaOptions, withRegistryOption } from "../schemas/schema-options.ts";
import { type Finish, makeRunner, parseCount, parseDuration, parseNumber, withBrokerOptions } from "../verb-options.ts";

const PRODUCE_EXAMPLES = `
Examples:
  printf 'one\\ntwo\\n' | weir produce greetings
  printf 'k1:v1\\nk2:v2\\n' | weir produce orders --key-separator : --compression zstd
  weir produce orders --output json < records.txt         print the number of records when all are acknowledged
  echo remind | weir produce jobs --delay-ms 10min        for a share group with weir.delayed.delivery=true
  echo '{"id":1}' | weir produce orders --value-schema orders-value

The flags of kafka-console-producer.sh work too.`;

const CONSUME_EXAMPLES = `
Examples:
  weir consume greetings --from beginning --until-end
  weir consume orders --from 2026-05-01T12:00:00Z --format json | jq .value
  weir consume orders --partition 0 --from 1000 --max-messages 10 --format key-value
  weir consume orders                                     new records, until Ctrl-C
  weir consume jobs --share-group workers                 take records from a queue
  weir consume orders --decode | jq .id                   Avro, Protobuf and JSON Schema as JSON

The flags of kafka-console-consumer.sh work too.`;

interface ProduceFlags extends BrokerFlags, RecordSchemaFlags {
  readonly keySeparator?: string;
  readonly partition?: number;
  readonly acks: string;
  readonly compression: string;
  readonly idempotence: boolean;
  readonly deliverAt?: string;
  readonly delayMs?: number;
  readonly raw: boolean;
}

function addProduceVerb(program: Command, finish: Finish): void {
  const run = makeRunner(finish);
  const command = withBrokerOptions(program.command("produce <topic>").description("write a record for each line of stdin"))
    .option("--key-separator <text>", "text between key and value of a line (default: lines have no key)")
    .option("--partition <number>", "write to this partition (default: chosen by key, or at random)", parseNumber("--partition"))
    .option("--acks <which>", "acknowledgements to wait for: all, 1 or 0", "all")
    .option("--compression <codec>", "none, gzip, snappy, lz4 or zstd", "none")
    .option("--no-idempotence", "allow a retry to write a record twice")
    .option("--deliver-at <time>", "set the header weir.deliver-at: a time such as 2026-05-01T12:00:00Z, or @MILLISECONDS")
    .option("--delay-ms <ms>", "set that header to this time after each line is read", parseDuration("--delay-ms", 0))
    .option("--raw", "keep all bytes of each line: a byte order mark, UTF-16 and a carriage return at its end", false);
  withRecordSchemaOptions(command)
    .addHelpText("after", PRODUCE_EXAMPLES)
    .action((topic: string, flags: ProduceFlags) => {
      const { keySeparator, partition, acks, compression, idempotence: isIdempotent, deliverAt, delayMs, raw: isRaw } = flags;
      const schemas = readRecordSchemas(flags);
      const args = { topic, keySeparator, partition, acks, compression, isIdempotent, deliverAt, delayMs, isRaw, schemas };
      return run(
        flags,
        async (session) => (await import("./produce-command.ts")).produce(session, args, () => Bun.stdin.stream()),
        schemas && "needed",
      );
    });
}

interface ConsumeFlags extends BrokerFlags {
  readonly partition: readonly number[];
  readonly from: string;
  readonly maxMessages?: number;
  readonly untilEnd: boolean;
  readonly timeoutMs?: number;
  readonly format: string;
  readonly keySeparator: string;
  readonly shareGroup?: string;
  readonly acknowledge?: string;
  readonly decode?: boolean;
}

/** `hasFrom`: --from was given. */
function checkShareFlags({ shareGroup, acknowledge, partition, untilEnd }: ConsumeFlags, hasFrom: boolean): void {
  if (shareGroup === undefined) {
    if (acknowledge !== undefined) throw usage("--acknowledge needs a share group", "add --share-group");
    return;
  }
  if (hasFrom)
    throw usage(
      "a share group has its own start, so --from has no use",
      "set share.auto.offset.reset of a new group, or use `weir group reset`",
    );
  if (partition.length > 0) throw usage("a share group assigns the partitions, so --partition has no use", "leave it out");
  if (untilEnd) throw usage("a share group has no end, because records can be delivered again", "use --timeout-ms instead of --until-end");
  if (isStdoutClosed())
    throw usage("stdout is closed, so records would be acknowledged that nobody has seen", "to discard them, redirect stdout to /dev/null");
}

/** Programs that read the output get the bytes of the records, unless they ask for JSON. */
function chooseDecoding({ decode, schemaRegistry }: ConsumeFlags): "needed" | "optional" | undefined {
  if (decode ?? schemaRegistry !== undefined) return "needed";
  return decode === undefined && process.stdout.isTTY ? "optional" : undefined;
}

function addConsumeVerb(program: Command, finish: Finish): void {
  const run = makeRunner(finish);
  const collectPartition = (text: string, previous: readonly number[]): readonly number[] => [
    ...previous,
    parseNumber("--partition")(text),
  ];
  const verb = withBrokerOptions(program.command("consume <topic>").description("print records to stdout"))
    .option("--partition <number>", "read this partition; can be repeated (default: all)", collectPartition, [])
    .option("--from <place>", "where to start: beginning, latest, an offset, a time, or @MILLISECONDS", "latest")
    .option("--max-messages <count>", "exit after this number of records", parseCount("--max-messages"))
    .option("--until-end", "exit at the offsets where the topic ends now", false)
    .option("--timeout-ms <ms>", "exit when no record arrives for this time", parseDuration("--timeout-ms", 1))
    .option("--format <form>", "value, key-value or json", "value")
    .option("--key-separator <text>", "text between key and value", "\t")
    .option("--share-group <group>", "join this share group, and acknowledge each record after it is printed")
    .option("--acknowledge <type>", "with --share-group: accept, release or reject (default: accept)")
    .option("--decode", "print records that name a schema as JSON (default: on a terminal, or with --schema-registry)")
    .option("--no-decode", "print them as they are");
  withRegistryOption(verb)
    .addHelpText("after", CONSUME_EXAMPLES)
    .action((topic: string, flags: ConsumeFlags, command: Command) => {
      const isGiven = (option: string): boolean => command.getOptionValueSource(option) !== "default";
      checkShareFlags(flags, isGiven("from"));
      if (flags.output === "json" && isGiven("format") && flags.format !== "json") warn("--format has no effect with --output json");
      else if (isGiven("keySeparator") && flags.format !== "key-value") warn("--key-separator has no effect without --format key-value");
      const {
        partition: partitions,
        from,
        maxMessages,
        untilEnd,
        timeoutMs,
        format,
        keySeparator,
        shareGroup: group,
        acknowledge = "accept",
      } = flags;
      const decoding = chooseDecoding(flags);
      const common = { topic, maxMessages, timeoutMs, format, keySeparator, decoding };
      return run(
        flags,
        async (session) =>
          group === undefined
            ? (await import("./consume-command.ts")).consume(session, { ...common, partitions, from, untilEnd })
            : (await import("../groups/share-consume.ts")).consumeShared(session, { ...common, group, acknowledge }),
        decoding,
      );
    });
}

export function addRecordVerbs(program: Command, finish: Finish): void {
  addProduceVerb(program, finish);
  addConsumeVerb(program, finish);
}
