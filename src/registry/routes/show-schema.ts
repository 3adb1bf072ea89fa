/** Formats stored schemas for the registry's REST API, and builds the filters that its list routes share. */
import type { SchemaForm, SchemaType } from "../../schema/schema.ts";
import { getContext, qualify, splitSubject } from "../../schema/subject-names.ts";
import type { Version } from "../state/registry-state.ts";
import { type Reference, showContent } from "../state/stored-records.ts";
import { askDecoder, printSchema, toSource } from "../work/sources.ts";
import { getFlag, getText, type RouteRequest, refuseMistyped, translatesReferences } from "./route.ts";

export function showVersion(request: RouteRequest, shown: Version) {
  const { subject, version, id, guid, content, isDeleted } = shown;
  const references = request.names.member === undefined ? content.references : showReferences(request, shown);
  return {
    subject: showSubject(request, subject),
    version,
    id,
    guid,
    ...showContent({ ...content, references }),
    deleted: isDeleted || undefined,
  };
}

export const showSubject = ({ names, state }: RouteRequest, subject: string): string => names.show(subject, state);

function showReferences({ names, state }: RouteRequest, { subject, content }: Version): readonly Reference[] {
  return content.references.map((each) => ({ ...each, subject: names.showReference(subject, each.subject, state) }));
}

/** Returns a schema version's content for a response, formatted as the query parameters `format`, `referenceFormat` and `findTags` ask. */
export async function showAsAsked(request: RouteRequest, version: Version) {
  const { subject, content } = version;
  const isQualified = (getText(request, "referenceFormat") ?? getText(request, "reference_format"))?.toLowerCase() === "qualified";
  const references = translatesReferences(request, subject)
    ? showReferences(request, version)
    : content.references.map((each) => (isQualified ? { ...each, subject: qualify(each.subject, getContext(subject)) } : each));
  const shown = showContent({ ...content, references, text: await formatText(request, version) });
  const wanted = request.query.getAll("findTags");
  if (wanted.length === 0) return shown;
  const found = await askDecoder(request.getDecoder().listTags(toSource(request.state, subject, content)));
  const schemaTags = found.flatMap(({ tags: all, ...schemaEntity }) => {
    const tags = all.filter((tag) => wanted.includes("*") || wanted.includes(tag));
    return tags.length === 0 ? [] : { schemaEntity, tags };
  });
  return { ...shown, schemaTags };
}

/**
 * Maps each value of the query parameter `format` to the schema type that it applies to, and the form to print. For a schema of another
 * type it is ignored and not rejected, because a client that looks up an id does not know the type yet.
 */
const FORMATS = new Map<string, readonly [SchemaType, SchemaForm]>([
  ["resolved", ["AVRO", "resolved"]],
  ["serialized", ["PROTOBUF", "serialized"]],
  ["ignore_extensions", ["PROTOBUF", "unextended"]],
]);

/**
 * Returns a schema's text in the form that the query parameter `format` asks for. Without that parameter the stored text is normally
 * returned unparsed, so even an invalid schema can be read.
 */
export async function formatText(request: RouteRequest, { subject, content, isForeign }: Version): Promise<string> {
  const format = getText(request, "format")?.trim().toLowerCase() ?? "";
  refuseMistyped("format", [format], [...FORMATS.keys()]);
  const [type, form] = FORMATS.get(format) ?? [];
  if (form !== undefined && type === content.type) return printSchema(request, subject, content, form);
  const isShortened = request.wantsShortMaps && !isForeign && content.type === "PROTOBUF" && content.text.includes("map_entry");
  return isShortened ? printSchema(request, subject, content, "short-maps") : content.text;
}

/** Builds a filter from the parameters `deleted` and `deletedOnly`. Python's client writes `deleted_only`. */
export function readDeletedFilter(request: RouteRequest): (isDeleted: boolean) => boolean {
  const [isOnly, isAlso] = [getFlag(request, "deletedOnly") || getFlag(request, "deleted_only"), getFlag(request, "deleted")];
  return (isDeleted) => (isOnly ? isDeleted : isAlso || !isDeleted);
}

/**
 * Builds a filter for subject names from the query parameter `subjectPrefix`. A prefix that begins with ":*:" matches in all schema
 * contexts. Without the parameter, the subjects of all contexts match, unless the URL path names a context.
 */
export function readPrefixFilter(request: RouteRequest): (subject: string) => boolean {
  const prefix = request.query.get("subjectPrefix") ?? (request.subject === "" ? ":*:" : "");
  if (request.names.member !== undefined && !/^:\.[^:]/.test(prefix)) {
    const start = prefix.replace(/^:[*.]:/, "");
    return (subject) => request.names.isListed(subject, start) && splitSubject(showSubject(request, subject)).name.startsWith(start);
  }
  if (prefix.startsWith(":*:")) return (subject) => splitSubject(subject).name.startsWith(prefix.slice(":*:".length));
  const qualified = qualify(prefix, request.context);
  const context = getContext(qualified);
  return (subject) => subject.startsWith(qualified) && getContext(subject) === context;
}
