/** Finds the version of a subject that has a given schema, however either of them is written. */
import { createHash } from "node:crypto";
import type { MapPositions } from "../../schema/schema.ts";
import { getContext, qualify } from "../../schema/subject-names.ts";
import { RegistryError } from "../registry-error.ts";
import type { Version } from "../state/registry-state.ts";
import { getMode } from "../state/settings.ts";
import type { Reference, SchemaContent } from "../state/stored-records.ts";
import type { Asked } from "./asked.ts";
import { type Candidate, sortReferences } from "./candidate.ts";
import { describeMetadata, describeRules, getProperty, VERSION_PROPERTY } from "./contracts.ts";
import { askDecoder, printSchema, toSource } from "./sources.ts";

/** Why a schema is searched for. A registration can add a new version if no existing one fits exactly, and a look-up cannot. */
export type Purpose = "look-up" | "registration";
type Form = "comparable" | "comparable-normalized";

/**
 * The hashes of stored schemas in each form, or "" for one that does not parse. They are computed from the stored text, which another
 * registry or an earlier release may have printed in its own way.
 */
const HASHES = { comparable: new WeakMap<SchemaContent, string>(), "comparable-normalized": new WeakMap<SchemaContent, string>() };
const MAP_POSITIONS = new WeakMap<SchemaContent, MapPositions>();

const hashText = (text: string): string => createHash("sha256").update(text).digest("base64");

/** Finds the version among `versions` that has the candidate's schema. If several fit equally well, it returns the newest. */
export async function findVersion(
  asked: Asked,
  candidate: Candidate,
  versions: readonly Version[],
  purpose: Purpose,
): Promise<Version | undefined> {
  const { subject, given } = candidate;
  const fitting = filterByContract(candidate, versions, purpose).filter(({ content }) => content.type === given.type);
  const named = nameReferences(subject, given.references);
  const alike = fitting.filter(({ content }) => nameReferences(subject, content.references) === named);
  const same = alike.find(({ content }) => content.text === given.text);
  if (same !== undefined) return same;
  const printed = await candidate.print();
  const stored = alike.find(({ content }) => content.text === printed);
  if (stored !== undefined) return stored;
  // A schema without references may also match a stored one that has some. Avro's generated classes have their references inlined, and
  // some Protobuf clients register built-in files as references.
  const comparable = named === "" ? [...new Set([...alike, ...fitting])] : alike;
  const search = async (among: readonly Version[], form: Form): Promise<Version | undefined> => {
    if (among.length === 0) return undefined;
    const hash = hashText(await candidate.print(form));
    const twins: Version[] = [];
    for (const version of among) if ((await hashStored(asked, version, form)) === hash) twins.push(version);
    return given.type === "PROTOBUF" && twins.length > 0 ? chooseByMaps(asked, candidate, twins, purpose) : twins[0];
  };
  if (candidate.isNormalized) return search(comparable, "comparable-normalized");
  // Other registries reorder what they store. Their schemas must still be found by the producers that have registered them.
  const foreign = comparable.filter(({ isForeign }) => isForeign);
  return (await search(comparable, "comparable")) ?? search(foreign, "comparable-normalized");
}

/** Returns the versions whose data contract fits, the best one first. A client that sends no metadata or no rules accepts any. */
function filterByContract(candidate: Candidate, versions: readonly Version[], purpose: Purpose): Version[] {
  const { given, latest } = candidate;
  if (given.metadata === undefined && given.ruleSet === undefined) return versions.toReversed();
  const merged = candidate.mergeContract();
  let fitting = versions;
  for (const [part, describe] of [
    ["metadata", describeMetadata],
    ["ruleSet", describeRules],
  ] as const) {
    if (given[part] === undefined) continue;
    const wanted = [describe(given[part]), describe(merged[part])];
    const fits = ({ content }: Version): boolean => wanted.includes(describe(content[part]));
    // Registering empty metadata or rules removes those of the latest version. That needs a new version, even if an older one had none.
    if (purpose === "registration" && wanted[0] === "" && latest !== undefined && !fits(latest)) return [];
    fitting = fitting.filter(fits);
  }
  // Prefer an exact match, because an earlier release stored separate versions for metadata or rules that differ only in spelling.
  const rank = ({ content }: Version): number =>
    Number(getProperty(content, VERSION_PROPERTY) === getProperty(given, VERSION_PROPERTY)) +
    Number(Bun.deepEquals(content.metadata, merged.metadata)) +
    Number(Bun.deepEquals(content.ruleSet, merged.ruleSet));
  return fitting.toReversed().sort((left, right) => rank(right) - rank(left));
}

/**
 * Chooses among stored Protobuf versions (`twins`) that equal the candidate except for where their maps stand among the nested messages.
 * Records name their message by its index, so that position decides how a client's records are read.
 */
async function chooseByMaps(asked: Asked, candidate: Candidate, twins: readonly Version[], purpose: Purpose): Promise<Version | undefined> {
  const locate = (content: SchemaContent) => askDecoder(asked.getDecoder().locateMaps(toSource(asked.state, candidate.subject, content)));
  const sent = await locate({ ...candidate.given, text: await candidate.print() });
  let nearest: Version | undefined;
  for (const twin of twins) {
    const stored = MAP_POSITIONS.get(twin.content) ?? (await locate(twin.content));
    MAP_POSITIONS.set(twin.content, stored);
    const text = stored.isEarlier ? { counted: "", uncounted: stored.counted } : stored;
    if (text.counted === sent.counted && text.uncounted === sent.uncounted) return twin;
    if (asked.wantsShortMaps && !twin.isForeign && text.counted === sent.uncounted && text.uncounted === sent.counted) return twin;
    const countsAlike = text.counted === sent.counted;
    // Also accept a version if the client counts map entries as nested messages, although the stored text does not show them. Earlier
    // releases accepted that, and so do other registries with normalization.
    const isAccepted = stored.isEarlier
      ? sent.counted === stored.counted
      : candidate.isNormalized && text.counted === "" && text.uncounted !== "";
    if (!countsAlike && !isAccepted) continue;
    // A new version would gain nothing if the messages are numbered alike, and only uncounted maps stand elsewhere. Go's serializer
    // prints maps first, wherever they are declared.
    const gainsNothing = countsAlike && (sent.uncounted !== "" || candidate.skipsMapEntries);
    // Add a new version only in place of the latest one, and only if the subject is writable. Otherwise use the near match, because a
    // producer must still start, and must not make an old schema the latest one.
    const mayAdd = purpose === "registration" && twin === candidate.latest && getMode(asked.state, candidate.subject) === "READWRITE";
    if (gainsNothing || !mayAdd) nearest ??= twin;
  }
  return nearest;
}

function nameReferences(subject: string, references: readonly Reference[]): string {
  if (references.length === 0) return "";
  const context = getContext(subject);
  return JSON.stringify(sortReferences(references).map((each) => [each.name, qualify(each.subject, context), each.version]));
}

async function hashStored(asked: Asked, { subject, content }: Version, form: Form): Promise<string> {
  const hashes = HASHES[form];
  const known = hashes.get(content);
  if (known !== undefined) return known;
  let hash = "";
  try {
    hash = hashText(await printSchema(asked, subject, content, form));
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    // Do not cache the failure if the schema has references, because an imported schema's reference may still arrive.
    if (content.references.length > 0) return hash;
  }
  hashes.set(content, hash);
  return hash;
}
