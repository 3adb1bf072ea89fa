/**
 * Maps the flags of Kafka's command-line tools to Weir's, with one map for each tool. `kafka-flags.ts` applies them. Flags with the same
 * name in both are not listed. An unsupported flag names its alternative in Weir.
 */
import { invalidValue, usage } from "../base/trouble.ts";

/** A part of the rewritten command line. The parts are sorted by `at`: defaults, then options, then positional arguments. */
export interface Piece {
  readonly at: number;
  readonly words: readonly string[];
  /**
   * The name of an option to remove from the rewritten command line. For example, Kafka's `parse.key=false` removes `--key-separator`,
   * which then has no effect.
   */
  readonly cancels?: string;
}

type Takes = "nothing" | "a value" | "an optional value";

interface ServedFlag {
  readonly takes: Takes;
  /** The subcommand that this flag selects, for Kafka flags that name an action. */
  readonly subcommand?: string;
  /** Converts the flag and its value to words of Weir's command line. Throws the Trouble "usage" if the value is not supported. */
  readonly become: (value: string, subcommand: string | undefined) => readonly Piece[];
}

interface UnservedFlag {
  readonly takes: Takes;
  /** How to do the same in Weir. */
  readonly remedy: string;
}

export type Flag = ServedFlag | UnservedFlag;

export interface KafkaTool {
  /** The script's name in Kafka's bin folder. */
  readonly script: string;
  /** Maps Kafka's names of subcommands to Weir's. Undefined if the command has no subcommands. */
  readonly subcommands?: Readonly<Record<string, string>>;
  readonly flags: Readonly<Record<string, Flag>>;
}

export const DEFAULTS = -1;
export const OPTIONS = 0;

const option = (...words: readonly string[]): Piece => ({ at: OPTIONS, words });
const asArgument = (position: number, ...words: readonly string[]): Piece => ({ at: OPTIONS + position, words });

const withValue = (become: ServedFlag["become"]): Flag => ({ takes: "a value", become });
const asSubcommand = (subcommand: string): Flag => ({ takes: "nothing", subcommand, become: () => [] });
const asOption = (name: string): Flag => withValue((value) => [option(name, value)]);
const asProperty = (name: string): Flag => withValue((value) => [option("--command-property", `${name}=${value}`)]);
/** A flag of a Kafka tool that is accepted and ignored. It asks for something that Weir does anyway, or only tunes the Java client. */
const needless: Flag = { takes: "nothing", become: () => [] };
const needlessValue: Flag = withValue(() => []);

const unserved = (remedy: string, takes: Takes = "nothing"): Flag => ({ takes, remedy });

/** Flags that all tools have, or had before Kafka 3. */
export const COMMON_FLAGS: KafkaTool["flags"] = {
  "--broker-list": asOption("--bootstrap-server"),
  "--zookeeper": unserved("name a broker with --bootstrap-server", "a value"),
  "--bootstrap-controller": unserved("name a broker with --bootstrap-server", "a value"),
};

const REPLICATED = "the object store replicates; `weir topic describe` shows each partition's leader";

const TOPICS: KafkaTool = {
  script: "kafka-topics.sh",
  subcommands: { alter: "add-partitions" },
  flags: {
    ...COMMON_FLAGS,
    "--create": asSubcommand("create"),
    "--list": asSubcommand("list"),
    "--describe": asSubcommand("describe"),
    "--delete": asSubcommand("delete"),
    "--alter": asSubcommand("alter"),
    "--topic": withValue((value, subcommand) => {
      if (subcommand === "list") throw usage("`weir topic list` lists all topics", "use `weir topic describe NAME`");
      return [asArgument(1, ...(subcommand === "describe" || subcommand === "delete" ? value.split(",") : [value]))];
    }),
    "--partitions": withValue((value, subcommand) => [
      option(subcommand === "alter" || subcommand === "add-partitions" ? "--total" : "--partitions", value),
    ]),
    "--exclude-internal": needless,
    "--partition-size-limit-per-response": needlessValue,
    "--topic-id": unserved("use the topic's name; `weir topic list` shows both", "a value"),
    "--delete-config": unserved("use `weir config unset topic NAME KEY`", "a value"),
    "--replica-assignment": unserved("use --partitions, then `weir cluster move`", "a value"),
    "--topics-with-overrides": unserved("use `weir config describe topic NAME`"),
    "--under-replicated-partitions": unserved(REPLICATED),
    "--under-min-isr-partitions": unserved(REPLICATED),
    "--at-min-isr-partitions": unserved(REPLICATED),
    "--unavailable-partitions": unserved(REPLICATED),
  },
};

/** Splits the "NAME=VALUE" of --property. */
function readProperty(text: string): readonly [string, string] {
  const equals = text.indexOf("=");
  return equals < 0 ? [text, ""] : [text.slice(0, equals), text.slice(equals + 1)];
}

function isTrue(name: string, value: string): boolean {
  if (!/^(true|false)$/i.test(value.trim())) throw invalidValue(name, value, "use true or false");
  return value.trim().toLowerCase() === "true";
}

/**
 * Returns the translation of a flag such as `--producer-property NAME=VALUE`. `options` maps a NAME to Weir's own option for it, such as
 * `acks` to `--acks`. Any other setting becomes `--command-property NAME=VALUE`.
 */
const clientProperty = (options: Readonly<Record<string, string>>): Flag =>
  withValue((text) => {
    const [name, value] = readProperty(text);
    const own = Object.hasOwn(options, name) ? options[name] : undefined;
    return [own === undefined ? option("--command-property", text) : option(own, value)];
  });

const HEADER_OPTIONS = ["--headers-delimiter", "--headers-separator", "--headers-key-separator"];

/**
 * Converts the value of a property that Kafka reads as a regular expression to the plain text that it matches. For example, `\|` becomes
 * `|`. Throws if it uses a feature such as `*` or `[`, because Weir takes only plain text.
 */
function toLiteral(name: string, pattern: string): string {
  if (pattern.length === 1 || /^(?:\\[\Wt]|[^\\[(*+?|])*$/.test(pattern))
    return pattern.replace(/\\(.)/gs, (_, escaped: string) => (escaped === "t" ? "\t" : escaped));
  throw invalidValue(name, pattern, "use a plain text instead of a pattern");
}

const readerProperty = withValue((text) => {
  const [name, value] = readProperty(text);
  if (name === "parse.key")
    return isTrue(name, value)
      ? [{ at: DEFAULTS, words: ["--key-separator", "\t"] }]
      : [{ at: DEFAULTS, words: [], cancels: "--key-separator" }];
  if (name === "key.separator") return [option("--key-separator", value)];
  if (name === "parse.headers")
    return isTrue(name, value) ? [option("--parse-headers")] : HEADER_OPTIONS.map((cancels) => ({ at: DEFAULTS, words: [], cancels }));
  if (name === "headers.separator") return [option("--headers-separator", toLiteral(name, value))];
  if (["headers.delimiter", "headers.key.separator", "null.marker"].includes(name))
    return [option(`--${name.replaceAll(".", "-")}`, value)];
  if (name === "ignore.error" && !isTrue(name, value)) return [];
  throw usage(`Weir does not support the property ${name}`, "`weir produce --help` shows how a line is split");
});

const PRODUCER: KafkaTool = {
  script: "kafka-console-producer.sh",
  flags: {
    ...COMMON_FLAGS,
    "--topic": withValue((value) => [asArgument(1, value)]),
    "--compression-codec": { takes: "an optional value", become: (codec) => [option("--compression", codec === "" ? "gzip" : codec)] },
    "--request-required-acks": asOption("--acks"),
    "--property": readerProperty,
    "--reader-property": readerProperty,
    "--producer-property": clientProperty({ acks: "--acks", "compression.type": "--compression" }),
    "--producer.config": asOption("--command-config"),
    "--request-timeout-ms": asProperty("request.timeout.ms"),
    "--message-send-max-retries": asProperty("retries"),
    "--retry-backoff-ms": asProperty("retry.backoff.ms"),
    "--sync": needless,
    "--batch-size": needlessValue,
    "--timeout": needlessValue,
    "--metadata-expiry-ms": needlessValue,
    "--max-block-ms": needlessValue,
    "--max-memory-bytes": needlessValue,
    "--max-partition-memory-bytes": needlessValue,
    "--socket-buffer-size": needlessValue,
    "--line-reader": unserved("a record is a line; use --key-separator for keys", "a value"),
    "--reader-config": unserved("a record is a line; use --key-separator for keys", "a value"),
  },
};

const formatterProperty = withValue((text) => {
  const [name, value] = readProperty(text);
  if (name === "key.separator") return [option("--key-separator", value)];
  if (name === "null.literal") return [option("--null-marker", value)];
  if (name === "print.key") return isTrue(name, value) ? [option("--format", "key-value")] : [];
  if (name.startsWith("print.") && isTrue(name, value) === (name === "print.value")) return [];
  throw usage(
    `Weir does not support the property ${text}`,
    "use --format json, which has every field of a record, or a format string such as '%T %s\\n'",
  );
});
const DECODERS = new Map(Object.entries({ Short: "int16", Integer: "int32", Long: "int64", Double: "double" }));
const deserializer = (decoderOption: string): Flag =>
  withValue((name) => {
    // Strings need no decoder. Neither do UUIDs, because Kafka's serializer writes them as text.
    if (/(String|UUID)Deserializer$/.test(name)) return [];
    const decoder = DECODERS.get(/(\w+)Deserializer$/.exec(name)?.[1] ?? "");
    if (decoder !== undefined) return [option(decoderOption, decoder)];
    throw usage(`Weir does not support the deserializer ${name}`, `use ${decoderOption}, or --decode for records with a schema`);
  });

const CONSUMER: KafkaTool = {
  script: "kafka-console-consumer.sh",
  flags: {
    ...COMMON_FLAGS,
    "--topic": withValue((value) => [asArgument(1, value)]),
    "--from-beginning": { takes: "nothing", become: () => [option("--from", "beginning")] },
    "--offset": asOption("--from"),
    "--property": formatterProperty,
    "--formatter-property": formatterProperty,
    "--key-deserializer": deserializer("--key-decoder"),
    "--value-deserializer": deserializer("--value-decoder"),
    "--consumer-property": clientProperty({ "auto.offset.reset": "--from", "isolation.level": "--isolation" }),
    "--consumer.config": asOption("--command-config"),
    "--skip-message-on-error": needless,
    "--isolation-level": asOption("--isolation"),
    "--include": unserved("name one topic", "a value"),
    "--formatter": unserved("use --format, and --decode for schemas and internal topics", "a value"),
    "--formatter-config": unserved("use --format value, key-value, json or csv", "a value"),
    "--enable-systest-events": unserved("use --format json"),
  },
};

const KAFKAS_TOOL = "use `kafka-consumer-groups.sh`, which works with Weir";

const GROUPS: KafkaTool = {
  script: "kafka-consumer-groups.sh",
  subcommands: {},
  flags: {
    ...COMMON_FLAGS,
    "--list": asSubcommand("list"),
    "--describe": asSubcommand("describe"),
    "--delete": asSubcommand("delete"),
    "--group": withValue((value) => [asArgument(1, value)]),
    "--offsets": needless,
    "--verbose": needless,
    "--timeout": asProperty("request.timeout.ms"),
    "--state": {
      takes: "an optional value",
      become: (states) => {
        if (states === "") return [];
        throw usage("Weir does not support a filter after --state", "`weir group list` shows the state of each group");
      },
    },
    "--type": {
      takes: "an optional value",
      become: (types, subcommand) => {
        if (subcommand === "create" || subcommand === "copy") return [option("--type", types)];
        if (types === "") return [];
        throw usage("Weir does not support a filter after --type", "`weir group list` shows the type of each group");
      },
    },
    "--all-groups": unserved("`weir group list` lists them; describe or delete them by name"),
    "--reset-offsets": unserved("use `weir group reset`, or `kafka-consumer-groups.sh`, which works with Weir"),
    "--delete-offsets": asSubcommand("delete-offsets"),
    "--validate-regex": unserved(KAFKAS_TOOL, "a value"),
  },
};

/** Maps the values of `--entity-type` in kafka-configs.sh to the entity types of `weir config`. */
const ENTITY_KINDS: Readonly<Record<string, string>> = { topics: "topic", brokers: "broker", groups: "group" };
const entity = (kind: string): Flag => withValue((name) => [asArgument(1, kind), asArgument(2, name)]);
const NO_ENTITY = "Weir has settings of topics, brokers and groups only";
const NO_USERS = "`weir user` manages passwords, and the console manages quotas";

/** Splits at commas outside brackets, so "a=1,b=[2,3]" is two settings. */
function splitSettings(text: string): readonly string[] {
  return [...text.matchAll(/(?:\[[^\]]*\]|[^,])+/g)].map(([setting]) => setting.trim().replace(/^([^=]+)=\[(.*)\]$/, "$1=$2"));
}

const CONFIGS: KafkaTool = {
  script: "kafka-configs.sh",
  subcommands: {},
  flags: {
    ...COMMON_FLAGS,
    "--describe": asSubcommand("describe"),
    "--alter": needless,
    "--add-config": { takes: "a value", subcommand: "set", become: (settings) => [asArgument(3, ...splitSettings(settings))] },
    "--delete-config": {
      takes: "a value",
      subcommand: "unset",
      become: (keys) => [asArgument(3, ...keys.split(",").map((key) => key.trim()))],
    },
    "--entity-type": withValue((plural) => {
      const kind = Object.hasOwn(ENTITY_KINDS, plural) ? ENTITY_KINDS[plural] : undefined;
      if (kind === undefined) throw usage(`Weir does not support --entity-type ${plural}`, plural === "users" ? NO_USERS : NO_ENTITY);
      return [asArgument(1, kind)];
    }),
    "--entity-name": withValue((name) => [asArgument(2, name)]),
    "--entity-default": { takes: "nothing", become: () => [asArgument(2, "all")] },
    "--topic": entity("topic"),
    "--broker": entity("broker"),
    "--group": entity("group"),
    "--broker-defaults": { takes: "nothing", become: () => [asArgument(1, "broker"), asArgument(2, "all")] },
    "--force": needless,
    "--add-config-file": unserved("use `weir config set KIND NAME KEY=VALUE...`", "a value"),
    "--client": unserved(NO_ENTITY, "a value"),
    "--client-metrics": unserved(NO_ENTITY, "a value"),
    "--user": unserved(NO_USERS, "a value"),
    "--ip": unserved(NO_ENTITY, "a value"),
    "--broker-logger": unserved(NO_ENTITY, "a value"),
    "--client-defaults": unserved(NO_ENTITY),
    "--user-defaults": unserved(NO_ENTITY),
    "--ip-defaults": unserved(NO_ENTITY),
  },
};

const FEATURES: KafkaTool = {
  script: "kafka-features.sh",
  subcommands: { disable: "downgrade" },
  flags: {
    ...COMMON_FLAGS,
    "--feature": withValue((level, subcommand) => [asArgument(1, subcommand === "disable" ? `${level}=0` : level)]),
    "--metadata": unserved("write metadata.version=LEVEL; `weir features describe` shows the levels", "a value"),
    "--release-version": unserved("use `weir features upgrade --latest`, or name FEATURE=LEVEL", "a value"),
  },
};

const ACLS: KafkaTool = {
  script: "kafka-acls.sh",
  subcommands: {},
  flags: {
    ...COMMON_FLAGS,
    "--add": asSubcommand("add"),
    "--list": asSubcommand("list"),
    "--remove": asSubcommand("remove"),
    "--force": needless,
  },
};

/** The advice that is printed for flags of kafka-producer-perf-test.sh that `weir bench` does not support. */
const OWN_VALUES = "the bench writes values that it can check; use --record-size and --values";
const OWN_KEYS = "use --keys COUNT; records take the keys in turn";
const OWN_TRANSACTIONS = "use --transactions, which commits every 100 ms";

const PERF_TEST: KafkaTool = {
  script: "kafka-producer-perf-test.sh",
  flags: {
    ...COMMON_FLAGS,
    "--producer.config": asOption("--command-config"),
    "--throughput": unserved("use --rate RECORDS, or --rate max", "a value"),
    "--num-records": unserved("use --duration and --rate; --duration 100s --rate 1000 writes 100,000 records", "a value"),
    "--topic": unserved("leave it out, because the bench creates its own topic; use --partitions and --topic-config", "a value"),
    "--producer-props": unserved("use --command-property KEY=VALUE for each property", "a value"),
    "--payload-file": unserved(OWN_VALUES, "a value"),
    "--payload-delimiter": unserved(OWN_VALUES, "a value"),
    "--payload-monotonic": unserved(OWN_VALUES),
    "--random-seed": unserved(OWN_VALUES, "a value"),
    "--record-key-range": unserved(OWN_KEYS, "a value"),
    "--key-distribution": unserved(OWN_KEYS, "a value"),
    "--transactional-id": unserved(OWN_TRANSACTIONS, "a value"),
    "--transaction-duration-ms": unserved(OWN_TRANSACTIONS, "a value"),
    "--warmup-records": unserved("run a short bench first", "a value"),
    "--reporting-interval": unserved("use --report FILE, which has charts over time", "a value"),
    "--print-metrics": unserved("use --output json"),
  },
};

export const KAFKA_TOOLS: Readonly<Record<string, KafkaTool>> = {
  topic: TOPICS,
  produce: PRODUCER,
  consume: CONSUMER,
  group: GROUPS,
  config: CONFIGS,
  features: FEATURES,
  acl: ACLS,
  bench: PERF_TEST,
};
