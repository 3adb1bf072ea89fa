/**
 * Checks a new schema's compatibility with the subject's earlier versions: the latest one, or all for a transitive level. The rules for
 * each schema type are in `../../schema/`.
 */
import type { Level } from "../../protocol/registry-request.ts";
import { MAX_INCOMPATIBILITIES } from "../../schema/limits.ts";
import { type Direction, type Incompatibility, POLICIES } from "../../schema/schema.ts";
import { quote, RegistryError } from "../registry-error.ts";
import type { Version } from "../state/registry-state.ts";
import { getConfig } from "../state/settings.ts";
import type { SchemaContent } from "../state/stored-records.ts";
import { type Asked, isLive } from "./asked.ts";
import { getProperty } from "./contracts.ts";
import { askDecoder, toSource } from "./sources.ts";

export interface Problem extends Incompatibility {
  /** The version number of the earlier schema that the new one conflicts with, or 0 if the problem involves no earlier schema. */
  readonly version: number;
  readonly direction: Direction;
}

export interface Verdict {
  readonly level: Level;
  /**
   * The incompatibilities between the new schema and the newest version that it is incompatible with. The list is empty if the schema is
   * compatible.
   */
  readonly problems: readonly Problem[];
}

const RESERVED = "confluent:reserved";

/**
 * Checks a new schema against the subject's earlier versions. `content` must be a valid schema. If `only` is given, that version is
 * compared instead of those that the compatibility level names.
 */
export async function checkCompatibility(asked: Asked, subject: string, content: SchemaContent, only?: Version): Promise<Verdict> {
  const { compatibilityLevel: level, compatibilityGroup: group, validateFields } = getConfig(asked.state, subject);
  const directions = (["backward", "forward"] as const).filter((each) => level.startsWith("FULL") || level.startsWith(each.toUpperCase()));
  const isInGroup = (other: Version): boolean =>
    typeof group !== "string" || getProperty(other.content, group) === getProperty(content, group);
  const earlier = only === undefined ? asked.state.getVersions(subject).filter(isLive) : [only];
  const compared = earlier.filter(isInGroup).slice(level.endsWith("_TRANSITIVE") ? 0 : -1);
  const reserved = validateFields === true ? await checkReservedFields(asked, subject, content, compared.at(-1)) : [];
  if (reserved.length > 0) return { level, problems: reserved.slice(0, MAX_INCOMPATIBILITIES) };
  for (const older of compared.reverse()) {
    const problems: Problem[] = [];
    for (const direction of directions) {
      const found = await compare(asked, subject, content, older, direction);
      problems.push(...found.map((each) => ({ version: older.version, direction, ...each })));
    }
    if (problems.length > 0) return { level, problems: problems.slice(0, MAX_INCOMPATIBILITIES) };
  }
  return { level, problems: [] };
}

/**
 * Checks the metadata property `confluent:reserved`, which lists field names that the schema must not use. The new schema must not have
 * such a field, and must still reserve all names that the `older` version does.
 */
async function checkReservedFields(
  { state, getDecoder }: Asked,
  subject: string,
  content: SchemaContent,
  older: Version | undefined,
): Promise<Problem[]> {
  const listReserved = (from: SchemaContent): string[] => getProperty(from, RESERVED)?.match(/[^,\s]+/g) ?? [];
  const reserved = new Set(listReserved(content));
  const fields = reserved.size === 0 ? [] : await askDecoder(getDecoder().listFields(toSource(state, subject, content)));
  const against = { version: older?.version ?? 0, direction: "backward" } as const;
  const used = fields.filter((name) => reserved.has(name));
  const released = (older === undefined ? [] : listReserved(older.content)).filter((name) => !reserved.has(name));
  return [
    ...used.map((name) => ({
      ...against,
      rule: "RESERVED_FIELD_USED",
      path: name,
      reason: `The new schema has the field ${quote(name)}, which its property ${RESERVED} reserves.`,
      remedy: "Give the field another name.",
    })),
    ...released.map((name) => ({
      ...against,
      rule: "RESERVED_FIELD_REMOVED",
      path: "metadata",
      reason: `The old schema reserves the field ${quote(name)}, and the new schema does not.`,
      remedy: `Keep it in the property ${RESERVED}.`,
    })),
  ];
}

async function compare(
  { state, getDecoder }: Asked,
  subject: string,
  content: SchemaContent,
  older: Version,
  direction: Direction,
): Promise<readonly Incompatibility[]> {
  const remedy = "Use another subject, or set this subject's compatibility to NONE for this one registration.";
  if (older.content.type !== content.type) {
    const reason = `The new schema has the type ${content.type}, and the old schema has the type ${older.content.type}.`;
    return [{ rule: "SCHEMA_TYPE_CHANGED", path: "schemaType", reason, remedy }];
  }
  try {
    const policy = POLICIES.find((known) => known === getConfig(state, subject).compatibilityPolicy);
    const [newSource, oldSource] = [toSource(state, subject, content), toSource(state, subject, older.content)];
    return (await askDecoder(getDecoder().compare(newSource, oldSource, direction, policy))).map(namePolicy);
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    return [
      { rule: "NOT_COMPARABLE", path: "schema", reason: `The two schemas cannot be compared. ${endSentence(error.message)}`, remedy },
    ];
  }
}

function namePolicy(found: Incompatibility): Incompatibility {
  if (!/^PROPERTY_(?:ADDED_TO|REMOVED_FROM)_OPEN_/.test(found.rule)) return found;
  return { ...found, remedy: `${found.remedy} The subject's setting compatibilityPolicy=LENIENT allows this change too.` };
}

const endSentence = (text: string): string => (/[.?]$/.test(text) ? text : `${text}.`);

export function describeProblem({ version, direction, rule, path, reason, remedy }: Problem): string {
  return `${version === 0 ? "Not allowed" : `Not ${direction} compatible with version ${version}`} at ${path} (${rule}): ${endSentence(reason)} ${endSentence(remedy)}`;
}
