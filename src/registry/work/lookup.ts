/** Finds the version of a subject that has a given schema, even if the two texts are formatted differently. */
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
 * Caches, for each stored schema, the hash of its text in the two canonical forms that are used for comparing schemas. It is "" for a
 * schema that does not parse. The stored text cannot be compared directly, because another registry or an earlier release may have
 * formatted it in its own way.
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
  // A schema that was sent without references is also compared with stored versions that have some. Avro's generated classes send their
  // schema with the references inlined, and some Protobuf clients register built-in files as references.
  const comparable = named === "" ? [...new Set([...alike, ...fitting])] : alike;
  const search = async (among: readonly Version[], form: Form): Promise<Version | undefined> => {
    if (among.length === 0) return undefined;
    const hash = hashText(await candidate.print(form));
    const twins: Version[] = [];
    for (const version of among) if ((await hashStored(asked, version, form)) === hash) twins.push(version);
    return given.type === "PROTOBUF" && twins.length > 0 ? chooseByMaps(asked, candidate, twins, purpose) : twins[0];
  };
  if (candidate.isNormalized) return search(comparable, "comparable-normalized");
  // Versions that another registry has stored are also compared in normalized form, because other registries reorder a schema's parts. The
  // producers that registered those schemas there must still find them.
  const foreign = comparable.filter(({ isForeign }) => isForeign);
  return (await search(comparable, "comparable")) ?? search(foreign, "comparable-normalized");
}

/**
 * Returns the versions whose metadata and rule set (their data contract) match the request's, the best match first. If the request omits
 * the metadata or the rule set, that part is not compared.
 */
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
    // A registration with empty metadata or rules asks to remove those of the latest version. That needs a new version, so an older version
    // without them does not count as a match.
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
 * Chooses the stored Protobuf version that fits the requested schema, or returns undefined. The candidates (`twins`) equal that schema,
 * except for where their map fields are among the nested messages. That position matters: a map may count as a nested message, and a record
 * identifies its message type by index. With the wrong version, the client's records would be decoded as another message.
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
    // A Protobuf map can be written as `map<K, V>` or as a nested entry message. A stored version also matches if it has the first form and
    // the client's schema has the second. Other registries accept that when normalization is on.
    const isAccepted = stored.isEarlier
      ? sent.counted === stored.counted
      : candidate.isNormalized && text.counted === "" && text.uncounted !== "";
    if (!countsAlike && !isAccepted) continue;
    // Protobuf records refer to a nested message by its index. A new version is pointless if both schemas give their nested messages the
    // same indexes, and differ only in the position of maps that take no index. That happens with Go's serializer, which prints maps first,
    // wherever they are declared.
    const gainsNothing = countsAlike && (sent.uncounted !== "" || candidate.skipsMapEntries);
    // This stored version matches the requested schema, except for the position of its Protobuf maps. A new version is registered only if
    // the match is the subject's latest version, and the caller can write to the subject. Otherwise the near match is returned, because a
    // producer must still be able to start, and must not make an old schema the latest one.
    const isWritable =
      getMode(asked.state, candidate.subject) === "READWRITE" && asked.permissions.may("add a version to", candidate.subject);
    const mayAdd = purpose === "registration" && twin === candidate.latest && isWritable;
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
    // The stored schema does not parse. That failure is not cached if it has references, because a missing referenced schema may still be
    // imported.
    if (content.references.length > 0) return hash;
  }
  hashes.set(content, hash);
  return hash;
}
