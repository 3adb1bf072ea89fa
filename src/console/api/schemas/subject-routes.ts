/** The HTTP routes that add features which the schema registry's own API lacks: search, summaries, indented schemas and diffs. */

import { createRoute } from "@hono/zod-openapi";
import { type SubjectVersion, unlessRefused } from "../../../client/registry/answers.ts";
import { qualifyReference, RegistryClient } from "../../../client/registry/registry-client.ts";
import { diffLines, prettySchema } from "../../../client/registry/schema-diff.ts";
import { SCHEMAS_TOPIC } from "../../../config/topics/topic-names.ts";
import type { ImageView } from "../../../metadata/cluster-metadata.ts";
import { isRegistryTopic } from "../../../metadata/registry-notes.ts";
import { isMember, Operation } from "../../../security/authorizer.ts";
import type { ConsoleServices } from "../../console-services.ts";
import { type ApiRouter, answers, PROBLEMS } from "../api-router.ts";
import { openCodec } from "../records/encode-records.ts";
import { mayOnCluster, type UserScope } from "../scope.ts";
import { listSubjects, readLevel } from "./subject-list.ts";
import {
  DiffQuery,
  ExampleQuery,
  RecordExample,
  type RegistryState,
  SchemaDiff,
  SchemaVersion,
  type Setting,
  SubjectDetail,
  SubjectList,
  SubjectPath,
  SubjectQuery,
  VersionPath,
} from "./subject-schemas.ts";
import { askAsUser, makePermissions } from "./user-registry.ts";

const MAX_REFERRERS = 50;

const LIST = createRoute({
  method: "get",
  path: "/subjects",
  operationId: "listSubjects",
  summary: "List the subjects of the schema registry",
  description: "Changes go to the registry's own API at /registry.",
  request: { query: SubjectQuery },
  responses: { 200: answers(SubjectList, "The subjects that the user may describe, in order of name."), ...PROBLEMS },
});

const DESCRIBE = createRoute({
  method: "get",
  path: "/subjects/{subject}",
  operationId: "getSubject",
  summary: "Describe a subject",
  request: { params: SubjectPath },
  responses: { 200: answers(SubjectDetail, "The subject's versions and settings. It may be soft-deleted."), ...PROBLEMS },
});

const READ_VERSION = createRoute({
  method: "get",
  path: "/subjects/{subject}/versions/{version}",
  operationId: "getSchemaVersion",
  summary: "Read one version of a subject",
  request: { params: VersionPath },
  responses: { 200: answers(SchemaVersion, "The schema, what it refers to, and what refers to it."), ...PROBLEMS },
});

const DIFF = createRoute({
  method: "get",
  path: "/subjects/{subject}/diff",
  operationId: "diffSchemaVersions",
  summary: "Compare two versions of a subject, line by line",
  request: { params: SubjectPath, query: DiffQuery },
  responses: { 200: answers(SchemaDiff, "All lines of both schemas, and then their references."), ...PROBLEMS },
});

const EXAMPLE = createRoute({
  method: "get",
  path: "/subjects/{subject}/example",
  operationId: "getRecordExample",
  summary: "Get an example record of a subject",
  request: { params: SubjectPath, query: ExampleQuery },
  responses: { 200: answers(RecordExample, "An example record as JSON text, with a placeholder in each field."), ...PROBLEMS },
});

const openRegistry = (scope: UserScope): RegistryClient => new RegistryClient(askAsUser(scope));

export function addSubjectRoutes(api: ApiRouter, { metadata }: ConsoleServices): void {
  api.openapi(LIST, async (context) => {
    const page = await listSubjects(context.var, context.req.valid("query"));
    const { level, mode } = await readSettings(openRegistry(context.var), "");
    const isOperator = mayOnCluster(context.var, Operation.ALTER_CONFIGS);
    const allowed = { configure: isOperator || makePermissions(context.var).administersContext() };
    return context.json({ ...page, state: getState(metadata.image), level: level.value, mode: mode.value, allowed }, 200);
  });

  api.openapi(DESCRIBE, async (context) => {
    const { subject } = context.req.valid("param");
    const [registry, permissions] = [openRegistry(context.var), makePermissions(context.var)];
    const all = await registry.listVersions(subject, true);
    const live = new Set(await unlessRefused(registry.listVersions(subject), 404));
    const detail = {
      subject,
      state: getState(metadata.image),
      versions: all.map((version) => ({ version, isDeleted: !live.has(version) })),
      ...(await readSettings(registry, subject)),
      topic: permissions.findTopic(subject) ?? null,
      allowed: {
        register: permissions.may("add a version to", subject),
        delete: permissions.may("delete", subject),
        configure: permissions.may("configure", subject),
      },
    };
    return context.json(detail, 200);
  });

  api.openapi(READ_VERSION, async (context) => {
    const path = context.req.valid("param");
    const registry = openRegistry(context.var);
    const found = await registry.readVersion(path.subject, path.version, true);
    const { subject, version, id, schemaType: type } = found;
    // The subject of each schema reference is qualified with its schema context here. For a member of a tenant, the registry has already
    // done that.
    const isForMember = isMember(context.var.services.authorizer, context.var.user);
    const references = found.references.map((each) => (isForMember ? each : { ...each, subject: qualifyReference(subject, each.subject) }));
    return context.json(
      { subject, version, id, type, text: prettySchema(found), references, ...(await readReferrers(registry, found)) },
      200,
    );
  });

  api.openapi(EXAMPLE, async (context) => {
    const { subject } = context.req.valid("param");
    const { version = "latest", message } = context.req.valid("query");
    return context.json({ json: await openCodec(context.var).makeExample({ subject, version }, message) }, 200);
  });

  api.openapi(DIFF, async (context) => {
    const { subject } = context.req.valid("param");
    const { from, to } = context.req.valid("query");
    const registry = openRegistry(context.var);
    const [older, newer] = [await registry.readVersion(subject, from, true), await registry.readVersion(subject, to, true)];
    return context.json({ lines: diffLines(toLines(older), toLines(newer)) }, 200);
  });
}

function getState(image: ImageView): RegistryState {
  const topic = image.getTopic(SCHEMAS_TOPIC);
  return topic === undefined || isRegistryTopic(topic) ? "writable" : "foreign";
}

async function readSettings(registry: RegistryClient, scope: string): Promise<{ level: Setting; mode: Setting }> {
  const [ownLevel, level, ownMode, mode] = await Promise.all([
    readLevel(registry, scope, false),
    readLevel(registry, scope, true),
    registry.readMode(scope),
    registry.readMode(scope, true),
  ]);
  return { level: { value: level ?? "", isOwn: ownLevel !== null }, mode: { value: mode ?? "", isOwn: ownMode !== undefined } };
}

async function readReferrers(registry: RegistryClient, { subject, version }: SubjectVersion) {
  const ids = await registry.listReferrers(subject, version);
  const referrers: SchemaVersion["referrers"] = [];
  let named = 0;
  for (const id of ids.slice(0, MAX_REFERRERS)) {
    const uses = await unlessRefused(registry.listUses(id, subject), 403, 404);
    if (uses !== undefined) named++;
    referrers.push(...(uses ?? []).slice(0, MAX_REFERRERS + 1));
  }
  return { referrers: referrers.slice(0, MAX_REFERRERS), hasMoreReferrers: named < ids.length || referrers.length > MAX_REFERRERS };
}

/** Returns the lines to compare in a diff. They include the references, because two versions may differ only in those. */
function toLines(schema: SubjectVersion): string[] {
  const references = schema.references.map(({ name, subject, version }) => `// ${name} is version ${version} of ${subject}`);
  return [...prettySchema(schema).split("\n"), ...references];
}
