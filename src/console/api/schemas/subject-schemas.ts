/** The request and response schemas of the HTTP routes for schema registry subjects. */
import { z } from "@hono/zod-openapi";
import { SCHEMAS_TOPIC } from "../../../config/topics/topic-names.ts";
import { Count, Flag, INT32_MAX, PageQuery, pageOf, TopicName, wholeNumber } from "../api-router.ts";

export const SubjectName = z.string().min(1).max(1000).openapi({ example: "orders-value" });
export const VersionNumber = wholeNumber(1, INT32_MAX).openapi({ example: 1 });

export const SubjectPath = z.object({ subject: SubjectName });
export const VersionPath = SubjectPath.extend({ version: VersionNumber });
export const DiffQuery = z.object({ from: VersionNumber, to: VersionNumber });

export const ExampleQuery = z.object({
  version: VersionNumber.optional().describe("The version of the subject. The default is the latest."),
  message: z.string().min(1).max(1000).optional().describe("The name of a Protobuf message. The default is the first."),
});
export const RecordExample = z.object({ json: z.string() }).openapi("RecordExample");
export type RecordExample = z.infer<typeof RecordExample>;

export const SubjectQuery = PageQuery.extend({
  limit: wholeNumber(1, 200).default(50),
  topic: TopicName.optional().describe("Lists only the subjects TOPIC-key and TOPIC-value."),
  deleted: Flag.default("false").describe("Lists the soft-deleted subjects instead."),
});
export type SubjectQuery = z.infer<typeof SubjectQuery>;

const RegistryState = z.enum(["writable", "foreign"]).openapi("RegistryState", {
  description: `The registry's state. \`foreign\`: read-only, because another registry writes \`${SCHEMAS_TOPIC}\`.`,
});
export type RegistryState = z.infer<typeof RegistryState>;

const Setting = z
  .object({ value: z.string(), isOwn: z.boolean().describe("Whether the subject has its own value. If not, the value is inherited.") })
  .openapi("SubjectSetting");
export type Setting = z.infer<typeof Setting>;

const SubjectRow = z
  .object({
    subject: z.string(),
    latest: z
      .object({ version: Count, id: Count, type: z.string() })
      .nullable()
      .describe("The latest version. Null: the user may not read it."),
    level: z.string().nullable(),
  })
  .openapi("SubjectRow");
export type SubjectRow = z.infer<typeof SubjectRow>;

export const SubjectList = pageOf(SubjectRow)
  .extend({
    state: RegistryState,
    level: z.string().describe("The compatibility level of the whole registry."),
    mode: z.string(),
    allowed: z.object({ configure: z.boolean() }),
  })
  .openapi("SubjectList");
export type SubjectList = z.infer<typeof SubjectList>;

export const SubjectDetail = z
  .object({
    subject: z.string(),
    state: RegistryState,
    versions: z.array(z.object({ version: Count, isDeleted: z.boolean() })),
    level: Setting,
    mode: Setting,
    topic: z.string().nullable().describe("The topic to which the subject's name refers, if it exists."),
    allowed: z.object({ register: z.boolean(), delete: z.boolean(), configure: z.boolean() }),
  })
  .openapi("SubjectDetail");
export type SubjectDetail = z.infer<typeof SubjectDetail>;

const Place = z.object({ subject: z.string(), version: Count });

export const SchemaVersion = Place.extend({
  id: Count,
  type: z.string(),
  text: z.string().describe("The indented text of the schema. No number is rounded."),
  references: z.array(Place.extend({ name: z.string() })),
  referrers: z.array(Place),
  hasMoreReferrers: z.boolean(),
}).openapi("SchemaVersion");
export type SchemaVersion = z.infer<typeof SchemaVersion>;

export const SchemaDiff = z
  .object({ lines: z.array(z.object({ kind: z.enum(["same", "removed", "added"]), text: z.string() })) })
  .openapi("SchemaDiff");
export type SchemaDiff = z.infer<typeof SchemaDiff>;
