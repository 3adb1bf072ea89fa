/** `weir schema list`, `versions`, `show` and `diff`. */
import { escapeControls, invalidValue, usage } from "../../../base/trouble.ts";
import { type Reference, type Schema, type SubjectVersion, unlessRefused } from "../../../client/registry/answers.ts";
import { readEach } from "../../../client/registry/import/read-registry.ts";
import type { ListOptions, RegistryClient, VersionName } from "../../../client/registry/registry-client.ts";
import { SchemaCache } from "../../../client/registry/schema-cache.ts";
import { type DiffLine, diffLines, prettySchema } from "../../../client/registry/schema-diff.ts";
import { openCommandDecoder } from "../../command-decoder.ts";
import { type Cell, renderFields, renderJson, renderLines, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { openRegistry } from "./open-registry.ts";
import { parseVersionName, readSchemaFile, type SchemaFile } from "./schema-input.ts";

const CONTEXT_LINES = 3;

const renderReference = ({ name, subject, version }: Reference): string => `${name}=${subject}:${version}`;

/**
 * Prints the subjects with their latest versions. A user who may list a subject may still be denied its schemas, and then those cells are
 * empty.
 */
export async function listSubjects(session: BrokerSession, { prefix, deleted = false }: ListOptions): Promise<void> {
  const registry = openRegistry(session);
  const live = new Set(await registry.listSubjects({ prefix }));
  const all = deleted ? await registry.listSubjects({ prefix, deleted }) : [...live];
  // The subjects are filtered here too, because older schema registries ignore the prefix in the request.
  const subjects = all.filter((subject) => prefix === undefined || prefix.startsWith(":") || subject.startsWith(prefix)).sort();
  const found =
    (await unlessRefused(registry.listSchemas({ prefix, latestOnly: true }), 403, 404, 405)) ??
    (await readEach(subjects, (subject) => unlessRefused(registry.readVersion(subject, "latest"), 403, 404)));
  const latest = new Map(found.map((each) => [each?.subject, each]));
  const rows = subjects.map((subject) => {
    const { version = null, id = null, schemaType: type = null } = latest.get(subject) ?? {};
    return { subject, version, id, type, deleted: !live.has(subject) };
  });
  await printRows(session, rows, ["subject", "version", "id", "type"], deleted);
}

export async function listVersions(session: BrokerSession, subject: string, deleted: boolean): Promise<void> {
  const registry = openRegistry(session);
  const all = await registry.listVersions(subject, deleted);
  const live = new Set(deleted ? await unlessRefused(registry.listVersions(subject), 404) : all);
  const rows = await readEach(all, async (version) => {
    const { id, schemaType: type, guid = null } = await registry.readVersion(subject, version, deleted);
    return { version, id, type, guid, deleted: !live.has(version) };
  });
  await printRows(session, rows, ["version", "id", "type", "guid"], deleted);
}

function printRows(session: BrokerSession, rows: readonly Record<string, Cell>[], always: readonly string[], withDeleted: boolean) {
  const columns = withDeleted ? [...always, "deleted"] : always;
  const cells = rows.map((row) => columns.map((column) => row[column]));
  return session.print(session.output === "json" ? renderJson(rows) : renderTable(columns, cells));
}

export interface ShowRequest {
  readonly id?: string;
  readonly deleted: boolean;
  readonly schemaOnly: boolean;
}

async function readShown(registry: RegistryClient, name: string | undefined, { id, deleted }: ShowRequest) {
  if (id === undefined) {
    if (name === undefined) throw usage("no schema is named", "name a subject, or use --id");
    const { subject, version = "latest" } = parseVersionName("<subject>", name);
    return registry.readVersion(subject, version, deleted);
  }
  if (/^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(id)) return registry.readSchema(id);
  if (!/^\d{1,10}$/.test(id)) throw invalidValue("--id", id, "use the number or the GUID of a schema");
  const schema = await registry.readSchema(Number(id), name);
  return { ...schema, id: Number(id), usedBy: await unlessRefused(registry.listUses(Number(id), name), 403, 404) };
}

export async function showSchema(session: BrokerSession, name: string | undefined, request: ShowRequest): Promise<void> {
  const shown: Schema & Partial<SubjectVersion> & { readonly usedBy?: readonly Omit<Reference, "name">[] | undefined } = await readShown(
    openRegistry(session),
    name,
    request,
  );
  const { subject, version, id, guid, schemaType: type, references, metadata, ruleSet, usedBy, schema } = shown;
  const text = `${prettySchema(shown)}\n`;
  if (request.schemaOnly) await session.print(process.stdout.isTTY ? text : Buffer.from(text));
  else if (session.output === "json")
    await session.print(renderJson({ subject, version, id, guid, type, references, metadata, ruleSet, usedBy, schema }));
  else {
    const fields: (readonly [string, Cell])[] = [
      ...Object.entries({ subject, version, id, guid, type, metadata: JSON.stringify(metadata), rules: JSON.stringify(ruleSet) }),
      ...references.map((each) => ["reference", renderReference(each)] as const),
      ...(usedBy ?? []).map((each) => ["used by", `${each.subject}:${each.version}`] as const),
    ];
    await session.print(`${renderFields(fields.filter(([, value]) => value !== undefined))}\n${text}`);
  }
}

interface Side {
  readonly name: string;
  readonly schema: Schema;
}

async function readSide(registry: RegistryClient, subject: string, version: VersionName = "latest") {
  const schema = await registry.readVersion(subject, version, version !== "latest");
  return { name: `${schema.subject}:${schema.version}`, schema };
}

async function readSides(
  session: BrokerSession,
  first: string,
  second: string | undefined,
  file: SchemaFile | undefined,
): Promise<[Side, Side]> {
  if (second !== undefined && file !== undefined) throw usage("two versions and a file cannot be compared", "leave one of them out");
  const registry = openRegistry(session);
  const { subject, version } = parseVersionName("<subject>", first);
  const named = await readSide(registry, subject, version);
  if (second !== undefined) {
    const other = parseVersionName("<other>", second);
    return [named, await readSide(registry, other.subject, other.version)];
  }
  if (file === undefined) {
    const previous = (await registry.listVersions(subject)).findLast((each) => each < named.schema.version);
    if (previous === undefined) throw usage(`${escapeControls(named.name)} has no earlier version`, "name another version, or use --file");
    return [await readSide(registry, subject, previous), named];
  }
  const read = await readSchemaFile(registry, subject, file);
  const { references, metadata, ruleSet } = named.schema;
  const keepsReferences = read.references.length === 0 && read.schemaType === named.schema.schemaType;
  const [cache, decoder] = [new SchemaCache(registry), openCommandDecoder()];
  // Both schemas are printed in canonical form, so that the registry's own formatting does not show as a difference.
  const print = async (schema: Schema): Promise<Schema> => ({
    ...schema,
    schema: await decoder.print(await cache.resolve(subject, schema), "canonical"),
  });
  const newer = await print({ ...read, metadata, ruleSet, ...(keepsReferences ? { references } : {}) });
  return [
    { name: named.name, schema: await print(named.schema) },
    { name: file.path, schema: newer },
  ];
}

function toLines(schema: Schema): string[] {
  const contract = Object.entries({ metadata: schema.metadata, rules: schema.ruleSet }).filter(([, value]) => value !== undefined);
  return [
    ...schema.references.map((each) => `reference ${renderReference(each)}`),
    ...contract.map(([name, value]) => `${name} ${JSON.stringify(value)}`),
    ...prettySchema(schema).split("\n"),
  ];
}

/** Renders the lines in the unified format of diff(1). */
export function renderHunks(lines: readonly DiffLine[]): string {
  const isShown = (index: number): boolean =>
    lines.slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1).some(({ kind }) => kind !== "same");
  const hunks: { readonly older: number; readonly newer: number; readonly lines: DiffLine[] }[] = [];
  let [older, newer] = [1, 1];
  for (const [index, line] of lines.entries()) {
    if (isShown(index) && (index === 0 || !isShown(index - 1))) hunks.push({ older, newer, lines: [] });
    if (isShown(index)) hunks.at(-1)?.lines.push(line);
    if (line.kind !== "added") older++;
    if (line.kind !== "removed") newer++;
  }
  const signs = { same: " ", removed: "-", added: "+" };
  const render = (hunk: (typeof hunks)[number]): string => {
    const countWithout = (left: string): number => hunk.lines.filter(({ kind }) => kind !== left).length;
    const head = `@@ -${hunk.older},${countWithout("added")} +${hunk.newer},${countWithout("removed")} @@\n`;
    return head + hunk.lines.map(({ kind, text }) => `${signs[kind]}${text}\n`).join("");
  };
  return hunks.map(render).join("");
}

export async function showDiff(
  session: BrokerSession,
  first: string,
  second: string | undefined,
  file: SchemaFile | undefined,
): Promise<void> {
  const [older, newer] = await readSides(session, first, second, file);
  const lines = diffLines(toLines(older.schema), toLines(newer.schema));
  const same = lines.every(({ kind }) => kind === "same");
  const text = same
    ? renderLines([`${older.name} and ${newer.name} are the same`])
    : renderLines([`--- ${older.name}`, `+++ ${newer.name}`]) + renderHunks(lines);
  const result = { older: older.name, newer: newer.name, same, lines };
  await session.print(session.output === "json" ? renderJson(result) : text);
}
