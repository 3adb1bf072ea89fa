/**
 * Declares the topic settings that Kafka does not have. Those that begin with `confluent.` have Confluent's names.
 *
 * Internal topics cannot have the settings for a zone, for parcels, or for schema checks. Their partitions are spread over
 * the brokers by count, and their records have no schemas. They cannot be kept as Iceberg tables either, but
 * `api/topics/table-topic.ts` rejects that with its own message.
 */
import { atLeast, between } from "../checks/setting-checks.ts";
import { MAX_TABLE_NAME_LENGTH, TABLE_MODES, TABLE_NAME } from "../table-config.ts";
import { acts, type TopicSetting } from "../topic-setting.ts";
import { RECORD_PARTS } from "./record-parts.ts";
import { SCHEMAS_TOPIC } from "./topic-names.ts";

const SUBJECT_STRATEGIES = ["TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy"] as const;
export type SubjectStrategy = (typeof SUBJECT_STRATEGIES)[number];
const STRATEGY_PACKAGE = "io.confluent.kafka.serializers.subject.";

const toLowerCase = (text: string): string => text.toLowerCase();

export const WEIR_TOPIC_SETTINGS = [
  {
    name: "weir.zone",
    type: "string",
    defaultValue: "",
    isInternal: true,
    check: (value) => (/^\P{C}{0,255}$/u.test(String(value)) ? undefined : "A zone has at most 255 characters, all printable"),
    synonyms: [],
    isForInternalTopics: false,
    isName: true,
    isPlacement: true,
    meaning: acts("Only in Weir. Keeps the topic's partitions on the brokers with this `broker.rack`, while one of them serves."),
    doc: "The zone (broker.rack) whose brokers own the partitions of this topic, while it has a serving broker. Empty: any zone.",
  },
  {
    name: "weir.zone.parcels",
    type: "boolean",
    defaultValue: "false",
    isInternal: true,
    synonyms: ["zone.parcels"],
    isForInternalTopics: false,
    isPlacement: true,
    meaning: acts(
      "Only in Weir. With `true`, relayed records go through the bucket while that is cheaper, and take about 200 ms longer. With `false` they never wait for that.",
    ),
    doc: "If false, relayed records of this topic never wait for a parcel in the bucket, even if that would be cheaper.",
  },
  {
    name: "weir.balance",
    type: "boolean",
    defaultValue: "",
    isInternal: true,
    synonyms: [],
    isForInternalTopics: true,
    isPlacement: true,
    meaning: acts("Only in Weir. With `false`, the balancer does not move the topic's partitions. A drain and a takeover do."),
    doc: "If false, the balancer does not move the partitions of this topic.",
  },
  {
    name: "weir.schema.registry",
    type: "boolean",
    defaultValue: "",
    isInternal: true,
    synonyms: [],
    isForInternalTopics: true,
    meaning: acts(`Only in Weir, and only on \`${SCHEMAS_TOPIC}\`. With \`true\`, Weir's registry writes the topic, and clients cannot.`),
    doc: `Only for the topic ${SCHEMAS_TOPIC}. If true, Weir's schema registry writes it, and clients cannot.`,
  },
  {
    name: "weir.schema.check",
    type: "string",
    defaultValue: "off",
    isInternal: true,
    values: ["off", "warn", "refuse"],
    synonyms: [],
    isForInternalTopics: false,
    meaning: acts("Only in Weir. `refuse` rejects values that do not match their schema. `warn` stores, counts and logs them."),
    doc: "With refuse, a batch is rejected if a value does not match its schema. With warn, it is stored, counted and logged.",
  },
  {
    name: "weir.restore",
    type: "string",
    defaultValue: "",
    isInternal: true,
    check: () => "Only `weir restore --topic` sets it",
    synonyms: [],
    isForInternalTopics: true,
    meaning: acts("Only in Weir, and read-only. It marks a topic whose [restore](restore.md#restore-one-topic) is unfinished."),
    doc: "Marks a topic whose restore from a backup is unfinished. Clients cannot use such a topic, or set this.",
  },
  {
    name: "weir.table",
    type: "string",
    defaultValue: "off",
    isInternal: true,
    values: [...TABLE_MODES, "off"],
    normalise: toLowerCase,
    complaint: "String must be one of: append (a row for each record), upsert (a row for each key), debezium, off",
    synonyms: [],
    isForInternalTopics: true,
    meaning: acts(
      "Only in Weir. `append`, `upsert` or `debezium` keeps the topic as an Iceberg table. `off` leaves an existing table as it is.",
    ),
    doc: "Keeps the topic as an Iceberg table. append: a row for each record. upsert: a row for each key. debezium: as upsert, with the rows in Debezium's change events. off: an existing table stays as it is.",
  },
  {
    name: "weir.table.name",
    type: "string",
    defaultValue: "",
    isInternal: true,
    normalise: toLowerCase,
    check: (value) =>
      value === "" || TABLE_NAME.test(String(value))
        ? undefined
        : `A table's name has at most ${MAX_TABLE_NAME_LENGTH} letters, digits and underscores. The broker's table.namespace sets the namespace`,
    synonyms: [],
    isForInternalTopics: true,
    isName: true,
    meaning: acts("Only in Weir. The table's name. Empty: the topic's name in lower case, with `_` for `.` and `-`."),
    doc: "The name of the table. Empty: the topic's name in lower case, with _ for . and -.",
  },
  {
    name: "weir.table.interval.ms",
    type: "long",
    defaultValue: "60000",
    isInternal: true,
    check: between(1_000, 86_400_000),
    synonyms: [],
    isForInternalTopics: true,
    meaning: acts("Only in Weir. Time between two commits to the table, from a second to a day."),
    doc: "Time between two commits to the table.",
  },
  {
    name: "weir.table.history.ms",
    type: "long",
    defaultValue: "21600000",
    isInternal: true,
    check: atLeast(0),
    synonyms: [],
    isForInternalTopics: true,
    meaning: acts("Only in Weir. How long a replaced snapshot of the table stays. At most 1,000 stay."),
    doc: "How long a replaced snapshot of the table stays. At most 1,000 stay. With table.catalog.maintains, at most 10,000 stay, and the default leaves the time to the catalog.",
  },
  {
    name: "weir.table.retention.ms",
    type: "long",
    defaultValue: "-1",
    isInternal: true,
    check: (value) => (value === -1n || Number(value) > 0 ? undefined : "Value must be at least 1, or -1 for no limit"),
    synonyms: [],
    isForInternalTopics: true,
    meaning: acts("Only in Weir, and only with `append`. Removes the table's files whose newest row is older."),
    doc: "Removes the files of an append table whose newest row is older. -1: no limit.",
  },
  {
    name: "weir.table.key.schema",
    type: "string",
    defaultValue: "",
    isInternal: true,
    synonyms: [],
    isForInternalTopics: true,
    isName: true,
    meaning: acts("Only in Weir. As `weir.table.value.schema`, for keys."),
    doc: "SUBJECT or SUBJECT:VERSION. The table decodes keys without a schema id by it.",
  },
  {
    name: "weir.table.key.message",
    type: "string",
    defaultValue: "",
    isInternal: true,
    synonyms: [],
    isForInternalTopics: true,
    isName: true,
    meaning: acts("Only in Weir. As `weir.table.value.message`, for keys."),
    doc: "The Protobuf message of those keys. It is needed if the schema has several.",
  },
  {
    name: "weir.table.value.schema",
    type: "string",
    defaultValue: "",
    isInternal: true,
    synonyms: [],
    isForInternalTopics: true,
    isName: true,
    meaning: acts("Only in Weir. `SUBJECT` or `SUBJECT:VERSION`. The table decodes values without a schema id by it."),
    doc: "SUBJECT or SUBJECT:VERSION. The table decodes values without a schema id by it.",
  },
  {
    name: "weir.table.value.message",
    type: "string",
    defaultValue: "",
    isInternal: true,
    synonyms: [],
    isForInternalTopics: true,
    isName: true,
    meaning: acts("Only in Weir. The Protobuf message of those values. It is needed if the schema has several."),
    doc: "The Protobuf message of those values. It is needed if the schema has several.",
  },
] as const satisfies readonly TopicSetting[];

export const CONFLUENT_TOPIC_SETTINGS = RECORD_PARTS.flatMap(
  (part) =>
    [
      {
        name: `confluent.${part}.schema.validation`,
        type: "boolean",
        defaultValue: "false",
        isInternal: true,
        synonyms: [],
        isForInternalTopics: false,
        meaning: acts(`Each ${part} must be null or name a registered schema.`),
        doc: `If true, the ${part} of each produced record must be null, or name a schema that is registered under its subject.`,
      },
      {
        name: `confluent.${part}.subject.name.strategy`,
        type: "string",
        defaultValue: `${STRATEGY_PACKAGE}TopicNameStrategy`,
        isInternal: true,
        values: SUBJECT_STRATEGIES,
        normalise: (text) => (text.startsWith(STRATEGY_PACKAGE) ? text.slice(STRATEGY_PACKAGE.length) : text),
        complaint: `String must be one of: ${SUBJECT_STRATEGIES.join(", ")}, with or without the prefix ${STRATEGY_PACKAGE}`,
        synonyms: [],
        isForInternalTopics: true,
        meaning: acts(`Under which subject the schema of a ${part} must be registered.`),
        doc: `The subject under which the schema of a ${part} must be registered: TOPIC-${part} (TopicNameStrategy), the full name of the record (RecordNameStrategy), or TOPIC-NAME (TopicRecordNameStrategy).`,
      },
    ] as const satisfies readonly TopicSetting[],
);
