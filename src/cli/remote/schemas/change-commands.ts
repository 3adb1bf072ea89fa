/** `weir schema check`, `register` and `delete`. */
import { escapeControls, invalidValue, nonRetryable, type Trouble, usage } from "../../../base/trouble.ts";
import { RegistryRefusal, type Schema, unlessRefused } from "../../../client/registry/answers.ts";
import { readEach } from "../../../client/registry/import/read-registry.ts";
import type { RegistryClient, Verdict, VersionName } from "../../../client/registry/registry-client.ts";
import { lossNotAccepted, renderFields, renderJson, renderTable } from "../../output.ts";
import type { BrokerSession } from "../broker-session.ts";
import { openRegistry } from "./open-registry.ts";
import { parseVersionName, readSchemaFile, type SchemaFile } from "./schema-input.ts";

function renderVerdict({ output }: BrokerSession, subject: string, { isCompatible, messages, problems }: Verdict): string {
  if (output === "json") return renderJson({ subject, compatible: isCompatible, problems, messages });
  if (isCompatible) return `the schema is compatible with ${escapeControls(subject)}\n`;
  if (problems.length === 0) return messages.map((message) => `${escapeControls(message)}\n`).join("");
  const render = ({ path, reason, remedy, rule, direction, version }: Verdict["problems"][number]): string =>
    renderFields(Object.entries({ path, reason, remedy, rule: `${rule}, ${direction} against version ${version}` }));
  return problems.map(render).join("\n");
}

function incompatible(subject: string): Trouble {
  const message = `the schema is not compatible with ${escapeControls(subject)}`;
  const remedy = "change the schema, or the subject's level with `weir schema config`";
  return nonRetryable("incompatible-schema", message, remedy);
}

async function judge(registry: RegistryClient, subject: string, schema: Schema, version: VersionName | undefined, normalize: boolean) {
  if (version !== undefined) return registry.check(subject, schema, version, normalize);
  const verdict = await unlessRefused(registry.check(subject, schema, undefined, normalize), 404, 405);
  // Older registries respond with 404 or 405 to a check against all versions. In that case, the schema is checked against the subject's
  // latest version. A subject that does not exist yet accepts any schema.
  if (verdict !== undefined || (await registry.listSubjects()).includes(subject))
    return verdict ?? registry.check(subject, schema, "latest");
  return { isCompatible: true, messages: [], problems: [] };
}

export async function checkSchema(session: BrokerSession, name: string, file: SchemaFile, normalize: boolean): Promise<void> {
  const registry = openRegistry(session);
  const { subject, version } = parseVersionName("<subject>", name);
  const verdict = await judge(registry, subject, await readSchemaFile(registry, subject, file), version, normalize);
  await session.print(renderVerdict(session, subject, verdict));
  if (!verdict.isCompatible) throw incompatible(name);
}

export async function registerSchema(session: BrokerSession, subject: string, file: SchemaFile, normalize: boolean): Promise<void> {
  const registry = openRegistry(session);
  // An argument of the form SUBJECT:VERSION is rejected here, although `weir schema check` accepts it. Taken as a name, it would create a
  // new subject, whose first schema passes any compatibility check.
  if (parseVersionName("<subject>", subject).version !== undefined && !(await unlessRefused(registry.listVersions(subject), 404))) {
    throw invalidValue("<subject>", subject, "leave the version out, because the registry assigns it");
  }
  const schema = await readSchemaFile(registry, subject, file);
  const registered = await registry.register(subject, schema, normalize).catch(async (error: unknown) => {
    if (!(error instanceof RegistryRefusal) || error.problems.length === 0) throw error;
    await session.print(renderVerdict(session, subject, { isCompatible: false, messages: [error.message], problems: error.problems }));
    throw incompatible(subject);
  });
  const version = registered.version ?? (await registry.lookUp(subject, schema, normalize))?.version ?? null;
  const fields = { subject, version, id: registered.id, type: schema.schemaType };
  await session.print(session.output === "json" ? renderJson(fields) : renderFields(Object.entries(fields)));
}

export interface DeleteRequest {
  readonly permanent: boolean;
  readonly acceptDataLoss: boolean;
}

export async function deleteSchema(session: BrokerSession, name: string, { permanent, acceptDataLoss }: DeleteRequest): Promise<void> {
  if (acceptDataLoss && !permanent) throw usage("--accept-data-loss is for a permanent deletion", "add --permanent, or leave it out");
  const { output, print } = session;
  const registry = openRegistry(session);
  const { subject, version } = parseVersionName("<subject>", name);
  // "latest" is rejected, because a permanent deletion takes two requests. The first soft-deletes the version, so in the second "latest"
  // would mean another version.
  if (permanent && version === "latest")
    throw usage("--permanent needs the number of the version", "`weir schema versions --deleted` shows it");
  if (permanent && !acceptDataLoss) {
    const lost = await readEach(version === undefined ? await registry.listVersions(subject, true) : [version], async (each) => {
      const found = await registry.readVersion(subject, each, true);
      return { subject: found.subject, version: found.version, id: found.id };
    });
    await print(output === "json" ? renderJson(lost) : renderTable(["subject", "version", "id"], lost.map(Object.values)));
    throw lossNotAccepted("no record needs these schemas any more");
  }
  // A permanent deletion needs a soft deletion first. A 404 is ignored, because the soft deletion may have been done before.
  if (permanent) await unlessRefused(registry.delete(subject, version), 404);
  const versions = await registry.delete(subject, version, permanent);
  const what = `${versions.length === 1 ? "version" : "versions"} ${versions.join(", ")} of ${escapeControls(subject)}`;
  await print(
    output === "json" ? renderJson({ subject, versions, permanent }) : `${permanent ? "permanently deleted" : "soft-deleted"} ${what}\n`,
  );
}
