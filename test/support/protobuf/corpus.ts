/** Small schemas, one for each corner of the language. test/nightly/registry/protoc.test.ts checks each verdict with protoc. */
import type { Sample } from "./protoc.ts";

const P2 = 'syntax = "proto2";';
const P3 = 'syntax = "proto3";';
const E23 = 'edition = "2023";';
const E24 = 'edition = "2024";';
const DESCRIPTOR = 'import "google/protobuf/descriptor.proto";';

const REFERENCES = Object.entries({
  "base.proto": `${P2} package base; message Open { extensions 10 to 20; } enum Closed { ONE = 1; } message Outer { message Inner {} }`,
  "public.proto": `${P3} import public "base.proto";`,
  "private.proto": `${P3} import "base.proto";`,
  "lite.proto": `${P3} option optimize_for = LITE_RUNTIME;`,
  "visible.proto": `${E24} package v; local message Hidden {} message Shown { export enum Kind { KIND_NONE = 0; } }`,
  "rules.proto": `${P2} package rules; ${DESCRIPTOR} import "google/protobuf/any.proto";
    enum Level { LOW = 1; HIGH = 2; }
    message Rule {
      optional int32 i = 1; optional uint64 u = 2; optional sint64 s = 3; optional float f = 4; optional double d = 5; optional bool b = 6;
      optional string t = 7; optional bytes y = 8; optional Level level = 9; optional Rule inner = 10; repeated Rule more = 11;
      repeated sfixed32 list = 12 [packed = true]; map<string, int32> counts = 13; oneof pick { int32 left = 14; int32 right = 15; }
      optional group Part = 16 { optional fixed64 x = 1; } optional google.protobuf.Any any = 17; extensions 100 to 200;
    }
    message Strict { required int32 must = 1; }
    extend Rule { optional string note = 100; }
    extend google.protobuf.FileOptions {
      optional Rule rule = 5000; repeated int32 marks = 5001; optional double ratio = 5002; optional Strict strict = 5003;
      optional uint32 size = 5004; optional Level level = 5005; optional bool flag = 5006;
      optional int32 misplaced = 5007 [targets = TARGET_TYPE_FIELD];
    }`,
}).map(([name, text]) => ({ name, text }));

const p2 = (body: string) => `${P2} message M { ${body} }`;
const p3 = (body: string) => `${P3} message M { ${body} }`;
const e23 = (body: string) => `${E23} message M { ${body} }`;
const ruled = (options: string) => `${P3} import "rules.proto"; ${options}`;
const nested = (depth: number, body = "") => `${P3} ${"message M { ".repeat(depth)}${body}${"}".repeat(depth)}`;
const declared = (declaration: string, extension = "") => `${P2} message M { extensions 1 to 9 [${declaration}]; } ${extension}`;

export function toSample(text: string): Sample {
  return { text, references: /import/.test(text) ? REFERENCES : [] };
}

export const VALID: readonly string[] = [
  "message NoSyntax { optional int32 a = 1; }",
  `\ufeff${P3} ;; /* é */ message M { ; int32 a = 0x10; int32 b = 017; int32 c = 536870911; }; // end`,
  `syntax = 'pro' "to3"; message M {} package late . pack;`,
  p3("message A {} map<string, A> first_map = 9; message B {} map<sint64, bytes> m2 = 2; map<bool, M> _x_y = 3; message C {}"),
  p3("optional int32 a = 1; optional M _b = 2; oneof o { string X_a = 3; } int32 _a = 4; optional bool c = 5 [json_name = 'x y\\n'];"),
  p3("int32 __proto__ = 1; int32 constructor = 2; int32 toString = 3; message prototype {} enum valueOf { hasOwnProperty = 0; }"),
  p3(
    "int32 message = 1; string option = 2; message map {} map m = 3; message string {} .M.string s = 4; message optional {} M.optional o = 5;",
  ),
  p3("reserved 1, 5 to 7, 100 to max; reserved 'a', \"b\"; enum E { reserved -5 to -1, 9 to max; reserved 'X'; Z = 0; Y = -2147483648; }"),
  `${P3} package a.b; message a { message b { message M {} } .a.b.M outer = 1; b.M inner = 2; } message M { M M = 1; }`,
  `${P3} package a; message base {} import "base.proto"; message M { .base.Outer.Inner i = 1; }`,
  `${P3} import "public.proto"; import weak "private.proto"; message M { base.Outer o = 1; }`,
  `${P3} enum E { option allow_alias = true; A = 0; B = 5; C = 0 [deprecated = true]; E_A = 0; }`,
  `${P3} message M {} service S { option deprecated = true; rpc B(M) returns (stream M); rpc A(stream .M) returns (M) {}
    rpc C(M) returns (M) { option idempotency_level = IDEMPOTENT; ; } } service T {}`,
  `${P3} import "google/protobuf/timestamp.proto"; import "google/type/date.proto";
    message M { google.protobuf.Timestamp t = 1; google.type.Date d = 2; }`,
  `${P3} option java_package = "a" 'b'; option optimize_for = CODE_SIZE; option cc_enable_arenas = false; option go_package = "é\\u00e9\\x01";`,
  `${P3} ${DESCRIPTOR} extend google.protobuf.FieldOptions { optional int32 a = 5000; repeated int32 b = 5001; int32 c = 5002; }
    message M { int32 x = 1 [(a) = 0, (b) = 1, (c) = 0, (b) = 2, json_name = "x"]; }`,
  p2(`optional int64 a = 1 [default = -9223372036854775808]; optional uint64 b = 2 [default = 0xFFFFFFFFFFFFFFFF];
    optional sint32 c = 3 [default = -017]; optional int32 d = 4 [default = -0]; optional bool e = 5 [default = true];`),
  p2(
    [
      "0.1",
      "1e30",
      "-0",
      "-inf",
      "nan",
      "-nan",
      "1.",
      ".5e-7",
      "16777217",
      "0x10",
      "3.4028235e38",
      "1e39",
      "1e-45",
      "1e-320",
      "0.30000000000000004",
    ]
      .concat("123456789012345678901234567890", "1234.5625", "1000000.125", "1e15", "100000", "0.0001", "0.00001")
      .map(
        (value, n) =>
          `optional float f${n} = ${2 * n + 1} [default = ${value}]; optional double d${n} = ${2 * n + 2} [default = ${value}];`,
      )
      .join(" "),
  ),
  p2(
    String.raw`optional bytes a = 1 [default = "\0\377\xfF\a\?'\"é"]; optional string b = 2 [default = "\ud83d\ude00\U0001F600\t\\" '"'];`,
  ),
  p2("enum E { B = 2; A = 1; } optional E e = 1 [default = A]; required int32 foo_bar = 2; optional int32 fooBar = 3;"),
  p2(`message A {} repeated group G = 3 [deprecated = true] { required group Inner_x = 1 {} } message B {}
    oneof o { int32 i = 2; group H = 1 {} } extensions 10 to 20, 30; extend M { optional int32 x = 11; } message C {}
    extend M { optional group K = 10 {} } map<int32, A> m = 4;`),
  `${P2} import "base.proto"; message A {} extend base.Open { repeated int32 a = 10 [packed = true]; optional group G = 20 {} } message B {}`,
  `${P2} message S { extensions 4 to max; option message_set_wire_format = true; } message M { extend S { optional M m = 2000000000; } }`,
  p2(
    "optional string s = 1 [ctype = CORD]; optional int64 l = 2 [jstype = JS_STRING]; optional M m = 3 [lazy = true, debug_redact = true];",
  ),
  declared(
    'declaration = { number: 1 full_name: ".x" type: "int32" }, declaration = { number: 2 reserved: true }',
    "extend M { optional int32 x = 1; }",
  ),
  ruled(`option (rules.rule) = { i: -1 u: 18446744073709551615, s: -9223372036854775808; f: -Infinity d: -0.0 b: t t: "a" 'b' y: "\\xff"
    level: 2 inner < i: 0x10 > more [{}, { b: 0 }] more: { right: 0 } list: [] list: [1, -2] list: 3 counts { key: "b" value: 1 }
    counts { key: "a" } Part { x: 1 } [rules.note]: "n" };`),
  ruled(
    'option (rules.rule).inner.i = 1; option (.rules.rule).inner.(rules.note) = "n"; option (rules.rule).part.x = 2; option (rules.rule).more = {};',
  ),
  ruled("option (rules.rule) = { any { [type.googleapis.com/rules.Strict] { must: 1 } } }; option (rules.rule).i = 2;"),
  ruled("option (rules.marks) = 2; option (rules.ratio) = -inf; option (rules.marks) = 1; option (rules.level) = HIGH;"),
  ruled("option (rules.ratio) = 100000000000000000000000;"),
  `${E23} option features.field_presence = IMPLICIT; option features.enum_type = OPEN;`,
  `${E23} option features = { enum_type: CLOSED message_encoding: DELIMITED }; enum E { A = 1; } message M { M m = 1; E e = 2 [default = A]; }`,
  e23(`reserved a, b; int32 r = 1 [features.field_presence = LEGACY_REQUIRED]; repeated int32 l = 2 [features.repeated_field_encoding = EXPANDED];
    map<string, string> m = 3 [features.utf8_validation = NONE]; extensions 9;`),
  `${E23} import "google/protobuf/cpp_features.proto"; message M { string s = 1 [features.(pb.cpp).string_type = VIEW]; }`,
  `${E23} message export {} message M { export local = 1; }`,
  `${E24} import "visible.proto"; import option "rules.proto"; option (rules.flag) = true;
    export message M { local enum E { E_A = 0; } v.Shown.Kind kind = 1; map<int32, int32> a_map = 2; }`,
  `${E24} option features.enforce_naming_style = STYLE_LEGACY; message lower { int32 Upper_1 = 1; }`,
  `${P3} ${DESCRIPTOR} message S { reserved "x"; } extend google.protobuf.FileOptions { S s = 5000; } option (s) = { x: 1 };`,
  nested(31),
  nested(30, "map<int32, int32> m = 1;"),
];

/** Each with a part of Weir's message. */
export const INVALID: readonly (readonly [text: string, problem: string])[] = [
  ['syntax = "proto4";', "is unknown"],
  ['edition = "2022";', "is unknown"],
  [`message M {} ${P3}`, "Expected a statement"],
  [`${P3} package a; package b;`, "a package already"],
  [`${P3} message M {`, 'Expected "}"'],
  [`${P3} /* a /* b */`, "cannot be nested"],
  [`${P3} /* a`, "does not end"],
  [`${P3} message É {}`, "only in strings"],
  [`${P3} option go_package = "a\nb";`, "does not end"],
  [`${P3} option go_package = "\\q";`, "escape sequence"],
  [p3("int32 a = 09;"), "not a number"],
  [p3("int32 a = 1x;"), "not a number"],
  [p3("int32 a = 0;"), "not between 1 and"],
  [p3("int32 a = 536870912;"), "not between 1 and"],
  [p3("int32 a = 19000;"), "19000 to 19999"],
  [p3("int32 a = 19999;"), "19000 to 19999"],
  [p3("int32 a = 1; int32 b = 1;"), "has the number 1 already"],
  [p3("int32 a = 1; int32 a = 2;"), "defined already"],
  [p3("int32 a_b = 1; int32 aB = 2;"), "JSON name"],
  [p2('optional int32 a = 1 [json_name = "x"]; optional int32 b = 2 [json_name = "x"];'), "JSON name"],
  [p3('int32 a = 1 [json_name = "[x]"];'), "square brackets"],
  [p3("Missing a = 1;"), "is not defined"],
  [`${P3} package a; import "base.proto"; message base {} message M { base.Outer o = 1; }`, 'Write ".base.Outer"'],
  [`${P3} import "private.proto"; message M { base.Outer o = 1; }`, 'Import "base.proto"'],
  [`${P3} import "missing.proto";`, "no reference has this name"],
  [`${P3} import "base.proto"; import "base.proto";`, "listed twice"],
  [`${P3} import "base.proto"; message base {}`, "as a package"],
  [`${P3} package base; import "base.proto"; message Open {}`, 'in "base.proto"'],
  [`${P3} import "lite.proto";`, "LITE_RUNTIME"],
  [`${P3} import "base.proto"; message M { base.Closed c = 1; }`, "closed enum"],
  [`${P3} import "base.proto"; extend base.Open { int32 a = 10; }`, "only define an option"],
  [p3("required int32 a = 1;"), "Only proto2"],
  [p3("int32 a = 1 [default = 1];"), "cannot have a default"],
  [p3("group G = 1 {}"), "Only proto2"],
  [p3("extensions 1;"), "cannot be extended"],
  [p2("int32 a = 1;"), "begins with"],
  [p2("optional group g = 1 {}"), "capital letter"],
  [p2("optional int32 a = 1 [default = 2147483648];"), "not a value of int32"],
  [p2("optional uint32 a = 1 [default = -0];"), "not a value of uint32"],
  [p2("optional bool a = 1 [default = 1];"), "not a value of bool"],
  [p2("enum E { A = 1; } optional E a = 1 [default = B];"), "not a value of"],
  [p2("repeated int32 a = 1 [default = 1];"), "cannot have a default"],
  [p3("oneof o {}"), "at least one field"],
  [p3("oneof o { repeated int32 a = 1; }"), "cannot have a label"],
  [p3("oneof o { map<int32, int32> a = 1; }"), "A map cannot"],
  [p3("repeated map<int32, int32> a = 1;"), "cannot have a label"],
  [p3("map<float, int32> a = 1;"), "key of a map"],
  [p3("map<M, int32> a = 1;"), "key of a map"],
  [p3("map<int32, int32> a = 1; message AEntry {}"), "defined already"],
  [p3("map<int32, int32> a = 1; AEntry b = 2;"), "entry of one map"],
  [p2("enum E { A = 1; } map<int32, E> a = 1;"), "must be 0"],
  [p3("reserved 1 to 3; int32 a = 3;"), "is reserved"],
  [p3("reserved 'a'; int32 a = 3;"), "is reserved"],
  [p3("reserved 1 to 3, 3;"), "two ranges"],
  [p3("reserved 3 to 2;"), "ends before"],
  [p3("reserved 0;"), "begin at 1"],
  [p3("reserved 'a', 'a';"), "reserved twice"],
  [p3("reserved a;"), "in quotes"],
  [p2("extensions 1 to 5; optional int32 a = 5;"), "range of extensions"],
  [p2("extensions 1 to 536870912;"), "end at"],
  [p2("extensions 1; extend M { optional int32 a = 2; }"), "no extension range"],
  [p2("extensions 1; extend M { required int32 a = 1; }"), "cannot be required"],
  [p2("extensions 1; extend M { optional int32 a = 1; optional int32 b = 1; }"), "already"],
  [p2("extensions 1; extend M { optional int32 a = 1 [json_name = 'b']; }"), "json_name"],
  [p2("option message_set_wire_format = true; optional int32 a = 1;"), "only extensions"],
  [declared('declaration = { number: 1 full_name: ".x" type: "int64" }', "extend M { optional int32 x = 1; }"), "not the one"],
  [declared("verification = DECLARATION", "extend M { optional int32 x = 1; }"), "not the one"],
  [declared("declaration = { number: 10 reserved: true }"), "not in the range"],
  [declared("declaration = { number: 1 }"), "needs a type"],
  [`${P3} enum E {}`, "at least one value"],
  [`${P3} enum E { A = 1; }`, "must be 0"],
  [`${P3} enum E { A = 0; B = 0; }`, "allow_alias"],
  [`${P3} enum E { option allow_alias = true; A = 0; }`, "no aliases"],
  [`${P3} enum E { A = 0; B = 2147483648; }`, "must be between"],
  [`${P3} enum E { A = 0; } enum F { A = 0; }`, "unique in the scope"],
  [`${P3} enum MyKind { MY_KIND_A = 0; a = 1; }`, "only in case"],
  [`${P3} enum E { A = 0; } service S { rpc R(E) returns (E); }`, "not a message"],
  [p3("int32 a = 1 [packed = true];"), "can be packed"],
  [p3("int32 a = 1 [lazy = true];"), "can be lazy"],
  [p3("int32 a = 1 [jstype = JS_STRING];"), "64-bit"],
  [p3("int32 a = 1 [deprecated = true, deprecated = true];"), "set already"],
  [p3("option nonsense = 1;"), "not an option"],
  [p3("option (nonsense) = 1;"), "is unknown"],
  [p3("option features.json_format = ALLOW;"), "Only editions"],
  [ruled("message M { option (rules.flag) = true; }"), "not an option"],
  [ruled("option (rules.flag) = 1;"), "type bool"],
  [ruled("option (rules.size) = -1;"), "type uint32"],
  [ruled("option (rules.level) = 1;"), "needs a value"],
  [ruled("option (rules.rule) = 1;"), "needs a value"],
  [ruled("option (rules.misplaced) = 1;"), "cannot be set on this file"],
  [ruled("option (rules.strict) = {};"), "required field"],
  [ruled("option (rules.rule) = { i: 1 i: 2 };"), "set already"],
  [ruled("option (rules.rule) = { left: 1 right: 2 };"), "set already"],
  [ruled("option (rules.rule) = { i: [1] };"), "not repeated"],
  [ruled("option (rules.rule) = { i 1 };"), "colon"],
  [ruled("option (rules.rule) = { level: 3 };"), "needs a value"],
  [ruled("option (rules.rule) = { i: 1 }; option (rules.rule).i = 2;"), "set already"],
  [ruled("option (rules.rule).more.i = 2;"), "not a single message"],
  [e23("optional int32 a = 1;"), "no label"],
  [e23("reserved 'a';"), "without quotes"],
  [e23("repeated int32 a = 1 [packed = true];"), "no option packed"],
  [e23("option features.field_presence = IMPLICIT;"), "cannot be set on this message"],
  [e23("int32 a = 1 [features.field_presence = FIELD_PRESENCE_UNKNOWN];"), "UNKNOWN"],
  [e23("int32 a = 1 [features.field_presence = IMPLICIT, default = 1];"), "cannot have a default"],
  [e23("M a = 1 [features.field_presence = IMPLICIT];"), "implicit presence"],
  [e23("repeated int32 a = 1 [features.field_presence = EXPLICIT];"), "cannot set field_presence"],
  [e23("int32 a = 1 [features.utf8_validation = NONE];"), "Only a string"],
  [e23("int32 a = 1 [features.message_encoding = DELIMITED];"), "Only a message"],
  [e23("int32 a = 1 [features.repeated_field_encoding = EXPANDED];"), "Only a repeated"],
  [`${E23} option features.field_presence = LEGACY_REQUIRED;`, "Only a field"],
  [`${E23} option features.enforce_naming_style = STYLE2024;`, "edition 2024"],
  [`${E23} import option "rules.proto";`, "edition 2024"],
  [`${E24} import weak "base.proto";`, "no weak imports"],
  [`${E24} option java_multiple_files = true;`, "java_multiple_files"],
  [`${E24} message lower {}`, "TitleCase"],
  [`${E24} message M { int32 a_1 = 1; }`, "lower_snake_case"],
  [`${E24} enum E { a = 0; }`, "UPPER_SNAKE_CASE"],
  [`${E24} import "visible.proto"; message M { v.Hidden h = 1; }`, "local to its file"],
  [`${E24} import option "rules.proto"; message M { rules.Rule r = 1; }`, "is not defined"],
  [`${E24} option features.default_symbol_visibility = STRICT; message M { export message N {} }`, "cannot be exported"],
  [nested(32), "31 levels"],
  [nested(31, "map<int32, int32> m = 1;"), "31 levels"],
  [p3("option map_entry = false;"), "Remove the option"],
  [declared('declaration = { number: 1 full_name: ".x" type: "M" }'), "begins with a dot"],
  [ruled("option (rules.rule) = { any { [type.googleapis.com/rules.Strict] {} } };"), "required field"],
  [`${P3} ${DESCRIPTOR} extend google.protobuf.FileOptions { int32 a = 0; } option (a) = 1;`, "not between 1 and"],
];
