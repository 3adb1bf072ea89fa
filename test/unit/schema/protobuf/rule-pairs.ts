/** An accepted and a refused pair of schemas for each rule of compatibility. */

/** A text, or a text and that of its reference lib.proto. */
export type Source = string | readonly [string, string];

export const p3 = (body: string, rest = "") => `syntax = "proto3"; message M { ${body} } ${rest}`;
export const p2 = (body: string, rest = "") => `syntax = "proto2"; message M { ${body} } ${rest}`;
const typed = (type: string) => p3(`${type} a = 1;`, "enum E { E0 = 0; } enum F { F0 = 0; F1 = 1; } message A {} message B {}");
const among = (...types: string[]) => types.flatMap((a) => types.map((b) => [typed(a), typed(b)] as const));
const importing = (body: string): Source => [
  p3("lib.L l = 1;", 'import "lib.proto";'),
  `syntax = "proto3"; package lib; message L { ${body} }`,
];
const PAIR = "message Pair { string key = 1; int32 value = 2; }";

/** `fixed` is the new schema after the remedy has been followed. */
type Refusal = readonly [older: Source, newer: Source, rule: string, path: string, remedy: string, fixed: Source];

function retyped(from: string, to: string, rule = "FIELD_SCALAR_KIND_CHANGED"): Refusal {
  const remedy = `Keep field 1 as ${from}, or give the changed field an unused number.`;
  return [typed(from), typed(to), rule, "M.a", remedy, typed(to).replace("a = 1;", "a = 9;")];
}

/** For the direction backward. The topics are the rows of the table in src/schema/protobuf/README.md. */
export const RULES: Record<string, { accepted: readonly (readonly [older: Source, newer: Source])[]; refused: readonly Refusal[] }> = {
  Package: {
    accepted: [[p3("", "package a;"), p3("", 'package a; option java_package = "b"; import "google/type/date.proto";')]],
    refused: [
      [
        p3("M m = 1;", "package a;"),
        p3("M m = 1;", "package b;"),
        "PACKAGE_CHANGED",
        "package",
        "Keep the package a.",
        p3("M m = 1;", "package a;"),
      ],
      [p3(""), p3("", "package b;"), "PACKAGE_CHANGED", "package", "Remove the package statement.", p3("")],
    ],
  },
  Messages: {
    accepted: [
      [p3(""), p3("message Inner {}", "message N {}")],
      ["message A {} message B {}", "message B {} message A {}"],
    ],
    refused: [
      [
        p3("", "message N { message O {} }"),
        p3(""),
        "MESSAGE_REMOVED",
        "N",
        "Keep the message N in this file.",
        p3("", "message N { message O {} }"),
      ],
      [
        p3("message A {}"),
        p3("message B {}"),
        "MESSAGE_REMOVED",
        "M.A",
        "Keep the message M.A in this file.",
        p3("message B {} message A {}"),
      ],
    ],
  },
  "Field numbers": {
    accepted: [
      [p3("int32 a = 1;"), p3("int32 a = 1; string b = 2;")],
      [p3("int32 a = 1; string b = 2;"), p3("int32 a = 1;")],
      [p3("int32 a = 1;"), p3("int32 other = 1;")],
      [p2("optional int32 a = 1 [default = 1];"), p2("optional int32 a = 1 [default = 2];")],
    ],
    refused: [
      [
        p3("message N { int32 a = 1; }"),
        p3("message N { string other = 1; }"),
        "FIELD_SCALAR_KIND_CHANGED",
        "M.N.other",
        "Keep field 1 as int32, or give the changed field an unused number.",
        p3("message N { int32 other = 1; }"),
      ],
    ],
  },
  Varints: { accepted: among("int32", "uint32", "int64", "uint64", "bool"), refused: [retyped("int32", "sint32")] },
  Zigzag: { accepted: among("sint32", "sint64"), refused: [retyped("sint64", "int64")] },
  Strings: { accepted: among("string", "bytes"), refused: [retyped("string", "int32")] },
  "32 fixed bits": { accepted: among("fixed32", "sfixed32"), refused: [retyped("fixed32", "float"), retyped("fixed32", "fixed64")] },
  "64 fixed bits": { accepted: among("fixed64", "sfixed64"), refused: [retyped("fixed64", "double"), retyped("float", "double")] },
  Enums: {
    accepted: [
      ...among("E", "F", "int32", "uint32", "int64", "uint64"),
      [p3("enum E { A = 0; B = 1; } E e = 1;"), p3("enum E { A = 0; C = 2; } E e = 1;")],
    ],
    refused: [retyped("E", "string"), retyped("E", "bool")],
  },
  Kinds: {
    accepted: [[p3("M a = 1;"), p3("bytes a = 2;")]],
    refused: [
      retyped("A", "bytes", "FIELD_KIND_CHANGED"),
      retyped("E", "A", "FIELD_KIND_CHANGED"),
      [
        p2("message G {} optional G g = 1;"),
        p2("optional group G = 1 {}"),
        "FIELD_KIND_CHANGED",
        "M.g",
        "Keep field 1 as M.G, or give the changed field an unused number.",
        p2("optional group G = 2 {}"),
      ],
    ],
  },
  "Message types": {
    accepted: [[p3("M next = 1; int32 a = 2;"), p3("M next = 1; int64 a = 2;")]],
    refused: [retyped("A", "B", "FIELD_NAMED_TYPE_CHANGED")],
  },
  Labels: {
    accepted: [...among("string", "repeated string", "repeated bytes"), ...among("A", "repeated A"), ...among("int32", "optional int32")],
    refused: [
      retyped("repeated int32", "int32", "FIELD_NUMERIC_LABEL_CHANGED"),
      retyped("bool", "repeated bool", "FIELD_NUMERIC_LABEL_CHANGED"),
      retyped("repeated E", "E", "FIELD_NUMERIC_LABEL_CHANGED"),
    ],
  },
  "New required fields": {
    accepted: [[p2("required int32 a = 1;"), p2("required int32 a = 1; optional int32 b = 2;")]],
    refused: [
      [p2(""), p2("required int32 a = 1;"), "REQUIRED_FIELD_ADDED", "M.a", "Make the field a optional.", p2("optional int32 a = 1;")],
      [
        p2("optional int32 a = 1;"),
        'edition = "2023"; message M { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; }',
        "REQUIRED_FIELD_ADDED",
        "M.a",
        "Make the field a optional.",
        'edition = "2023"; message M { int32 a = 1; }',
      ],
    ],
  },
  "Old required fields": {
    accepted: [[p2("required int32 a = 1;"), p2("optional int32 a = 1;")]],
    refused: [
      [
        p2("required int32 a = 1;"),
        p2(""),
        "REQUIRED_FIELD_REMOVED",
        "M.a",
        "Keep the required field a with the number 1 as int32.",
        p2("required int32 a = 1;"),
      ],
    ],
  },
  "Oneof members": {
    accepted: [
      [p3("oneof o { int32 a = 1; }"), p3("oneof o { int32 a = 1; int32 b = 2; }")],
      [p3("oneof o { int32 a = 1; int32 b = 2; }"), p3("")],
      [p3("optional int32 a = 1;"), p3("")],
    ],
    refused: ["oneof o { int32 a = 1; }", "oneof o { int32 a = 1; } int32 b = 2;", "oneof p { int32 b = 2; } oneof o { int32 a = 1; }"].map(
      (body) => [
        p3("oneof o { int32 a = 1; int32 b = 2; }"),
        p3(body),
        "ONEOF_FIELD_REMOVED",
        "M.b",
        "Keep the field b with the number 2 in the oneof o.",
        p3("oneof o { int32 a = 1; int32 b = 2; }"),
      ],
    ),
  },
  "New oneofs": {
    accepted: [[p3("int32 a = 1;"), p3("oneof o { int32 a = 1; int32 c = 3; }")]],
    refused: [
      [
        p3("int32 a = 1; optional int32 b = 2;"),
        p3("oneof o { int32 a = 1; int32 b = 2; }"),
        "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
        "M.b",
        "Keep the field b outside the oneof o.",
        p3("oneof o { int32 a = 1; } int32 b = 2;"),
      ],
    ],
  },
  "Existing oneofs": {
    accepted: [[p3("oneof o { int32 a = 1; int32 b = 2; }"), p3("oneof p { int32 a = 1; int32 b = 2; }")]],
    refused: [
      [
        p3("int32 a = 1; oneof o { int32 b = 2; }"),
        p3("oneof o { int32 a = 1; int32 b = 2; }"),
        "FIELD_MOVED_TO_EXISTING_ONEOF",
        "M.a",
        "Keep the field a outside the oneof o.",
        p3("int32 a = 1; oneof o { int32 b = 2; }"),
      ],
      [
        p3("oneof p { int32 a = 1; } oneof o { int32 b = 2; }"),
        p3("oneof o { int32 a = 1; int32 b = 2; }"),
        "FIELD_MOVED_TO_EXISTING_ONEOF",
        "M.a",
        "Keep the field a in the oneof p.",
        p3("oneof o { int32 b = 2; } oneof p { int32 a = 1; }"),
      ],
    ],
  },
  Maps: {
    accepted: [
      [p3("map<int32, string> a = 1;"), p3("map<int64, bytes> b = 1;")],
      [p3("map<string, int32> a = 1;"), p3("")],
      [p3("map<string, int32> a = 1;"), p3("repeated Pair a = 1;", PAIR)],
      [p3("repeated Pair a = 1;", PAIR), p3("map<string, int32> a = 1;", PAIR)],
    ],
    refused: (
      [
        ["map<int32, int32>", "M.a.key"],
        ["map<string, string>", "M.a.value"],
      ] as const
    ).map(([type, path]) => [
      p3("map<string, int32> a = 1;"),
      p3(`${type} a = 1;`),
      "FIELD_SCALAR_KIND_CHANGED",
      path,
      "Keep field 1 as map<string, int32>, or give the changed field an unused number.",
      p3(`${type} a = 2;`),
    ]),
  },
  Extensions: {
    accepted: [[p2("optional int32 a = 1;"), p2("extensions 1 to 9;", "extend M { optional int32 a = 1; }")]],
    refused: [
      [
        p2("optional int32 a = 1;"),
        p2("extensions 1 to 9;", "extend M { optional string a = 1; }"),
        "FIELD_SCALAR_KIND_CHANGED",
        "M.a",
        "Keep field 1 as int32, or give the changed field an unused number.",
        p2("extensions 1 to 9;", "extend M { optional string a = 2; }"),
      ],
    ],
  },
  "Imported messages": {
    accepted: [[importing("int32 a = 1; message Unused {}"), importing("int64 a = 1; L more = 2;")]],
    refused: [
      [
        importing("int32 a = 1;"),
        importing("string a = 1;"),
        "FIELD_SCALAR_KIND_CHANGED",
        "lib.L.a",
        "Keep field 1 as int32, or give the changed field an unused number.",
        importing("string a = 2;"),
      ],
    ],
  },
};
