/** The types of PostgreSQL that Debezium sends, with values at their edges. */

/** `shown` is SQL that turns the source's value `$` into what a reader must get from the table (`../lake/readers.ts`). */
export type PostgresType = readonly [type: string, column: string, shown: string, values: readonly string[]];

const TEXT = "$::text";
/** Unlike a cast, it keeps the padding of `char(n)`, and adds no mask to an address. */
const PRINTED = "CASE WHEN $ IS NOT NULL THEN format('%s', $) END";
const TRIMMED = "trim_scale($)::text";
const MICROS = "(extract(epoch FROM $) * 1000000)::bigint::text";
const DAYS = "$ - date '1970-01-01'";
const HEX = "encode($, 'hex')";
const listOf = (shown: string) => `CASE WHEN $ IS NOT NULL THEN ARRAY(SELECT ${shown.replaceAll("$", "item")} FROM unnest($) item) END`;
const TIMES = ["0001-01-01 00:00:00", "1969-12-31 23:59:59.999999", "9999-12-31 23:59:59.999"];

export const POSTGRES_SETUP = `
  CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION ltree;
  CREATE TYPE mood AS ENUM ('sad', 'happy');
  CREATE DOMAIN price AS numeric(7, 2);`;

export const POSTGRES_TYPES: readonly PostgresType[] = [
  ["boolean", "boolean", "$", ["true", "false"]],
  ["smallint", "long", TEXT, ["-32768", "32767"]],
  ["integer", "long", TEXT, ["-2147483648", "2147483647"]],
  ["bigint", "long", TEXT, ["-9223372036854775808", "9223372036854775807", "9007199254740993"]],
  ["integer default 5", "long", TEXT, ["1"]],
  ["oid", "long", TEXT, ["4294967295"]],
  ["real", "double", "$", ["1.1", "NaN", "-3.4e38"]],
  ["double precision", "double", "$", ["0.30000000000000004", "-Infinity", "5e-324"]],
  ["numeric(10, 2)", "decimal(10, 2)", TEXT, ["12345678.90", "-0.01", "0"]],
  ["numeric(38, 0)", "decimal(38, 0)", TEXT, ["9".repeat(38), `-${"9".repeat(38)}`]],
  ["numeric(50, 10)", "string", TEXT, [`${"9".repeat(40)}.5`, "-0.0000000001"]],
  // Debezium leaves out the zeros at the end.
  ["numeric", "string", TRIMMED, ["1.500", "-123456789012345678901234567890123456789012.5", "0.000000001"]],
  ["money", "decimal(38, 2)", "$::numeric::text", ["1234.56", "-0.01", "92233720368547758.07"]],
  ["price", "decimal(7, 2)", TEXT, ["19.90"]],
  ["text", "string", TEXT, ["", 'a "b"\n\\ \u{1f30a}', "null"]],
  ["varchar(5)", "string", TEXT, ["gr\u00fc\u00dfe"]],
  ["char(3)", "string", PRINTED, ["a"]],
  ["citext", "string", TEXT, ["Ada"]],
  ["mood", "string", TEXT, ["sad", "happy"]],
  ["bytea", "binary", HEX, ["\\x00ff10", "\\x"]],
  ["bit(1)", "boolean", "$ = B'1'", ["1", "0"]],
  // Debezium begins with the lowest byte.
  ["bit(16)", "binary", "encode(substr(varbit_send($), 6) || substr(varbit_send($), 5, 1), 'hex')", ["1000000000000011"]],
  ["varbit(8)", "binary", "to_hex($::bit(8)::int)", ["10100001"]],
  ["uuid", "string", TEXT, ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"]],
  ["json", "string", TEXT, ['{"a":  [1, 2]}', "null"]],
  ["jsonb", "string", TEXT, ['{"b": 1, "a": 9007199254740993}']],
  ["xml", "string", TEXT, ["<a>b</a>"]],
  ["hstore", "string", "replace($::json::text, ' ', '')", ["a=>1"]],
  ["ltree", "string", TEXT, ["a.b"]],
  ["tsvector", "string", TEXT, ["fat cat"]],
  ["inet", "string", PRINTED, ["192.0.2.1", "2001:db8::1/64"]],
  ["cidr", "string", TEXT, ["192.0.2.0/24"]],
  ["macaddr", "string", TEXT, ["08:00:2b:01:02:03"]],
  ["macaddr8", "string", TEXT, ["08:00:2b:01:02:03:04:05"]],
  ["date", "date", DAYS, ["0001-01-01", "1969-12-31", "9999-12-31"]],
  ["time(3)", "long", MICROS, ["00:00:00", "23:59:59.999"]],
  ["time", "long", MICROS, ["23:59:59.999999", "24:00:00"]],
  ["timetz", "string", "($ AT TIME ZONE 'UTC')::time || 'Z'", ["12:30:01.5+02"]],
  ["timestamp(3)", "timestamp", MICROS, TIMES],
  ["timestamp", "timestamp", MICROS, TIMES],
  ["timestamptz", "timestamptz", MICROS, ["1900-01-01 00:00:00+00", "2026-03-29 02:30:00.000001+05:30", "9999-12-31 23:59:59+00"]],
  ["interval", "long", MICROS, ["3 days 04:05:06.000007", "-1 second", "1 year"]],
  ["int4range", "string", TEXT, ["[1,5)", "empty"]],
  ["int8range", "string", TEXT, ["[1,)"]],
  ["numrange", "string", TEXT, ["(1.5,2.5]"]],
  ["daterange", "string", TEXT, ["[2026-01-01,2026-02-01)"]],
  ["tsrange", "string", TEXT, ["[2026-01-01 10:00,2026-01-01 11:00)"]],
  ["tstzrange", "string", TEXT, ["[2026-01-01 10:00+00,)"]],
  [
    "point",
    "struct<x: double, y: double, wkb: binary, srid: long>",
    "CASE WHEN $ IS NOT NULL THEN json_build_object('x', $[0], 'y', $[1], 'wkb', '0101000000000000000000f83f00000000000000c0', 'srid', NULL) END",
    ["(1.5,-2)"],
  ],
  ["integer[]", "list<long>", listOf(TEXT), ["{1,NULL,3}", "{}"]],
  ["text[]", "list<string>", "$", ['{a,"b c",NULL}']],
  ["uuid[]", "list<string>", "$", ["{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}"]],
  ["mood[]", "list<string>", "$", ["{sad,happy}"]],
  ["numeric(5, 2)[]", "list<decimal(5, 2)>", listOf(TEXT), ["{1.5,-2}"]],
  ["numeric[]", "list<string>", listOf(TRIMMED), ["{1.50,2}"]],
  ["date[]", "list<date>", listOf(DAYS), ["{2026-01-01}"]],
  ["timestamptz[]", "list<timestamptz>", listOf(MICROS), ['{"2026-01-01 10:00:00.5+00"}']],
];
