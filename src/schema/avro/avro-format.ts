/** Apache Avro as a `SchemaFormat`. README.md says what it accepts, and how records look. */
import { printExactJson } from "../exact-json.ts";
import { MAX_SCHEMA_BYTES } from "../limits.ts";
import { SchemaError, type SchemaFormat } from "../schema.ts";
import { compareSchemas } from "./compare.ts";
import { decodeRecord } from "./decode.ts";
import { encodeRecord } from "./encode.ts";
import { makeExample } from "./example.ts";
import { type AvroSchema, getBranches, isNamed } from "./model.ts";
import { parseSchema } from "./parse.ts";
import { printSchema } from "./print.ts";
import { openTags } from "./tags.ts";

export const avroFormat: SchemaFormat<AvroSchema> = {
  parse(text, references) {
    const schema = parseSchema(text, references);
    // The size of the canonical form is checked too, because that form is stored and parsed again later. It can be deeper or longer than
    // the submitted text.
    if (Buffer.byteLength(printSchema(schema, "canonical")) > MAX_SCHEMA_BYTES) {
      throw new SchemaError(`The canonical form of the schema has more than ${MAX_SCHEMA_BYTES} bytes.`);
    }
    return schema;
  },
  print: printSchema,
  compare: compareSchemas,
  listNames: ({ root }) => getBranches(root).flatMap((branch) => (isNamed(branch) ? [branch.fullName] : [])),
  openTags,
  decode: ({ root }, payload) => decodeRecord(root, payload),
  encode: ({ root }, json, _messageName, dialect) => encodeRecord(root, json, dialect),
  makeExample: ({ root }) => printExactJson(makeExample(root)),
};
