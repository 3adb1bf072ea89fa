/** Adds a schema version to a subject, either by registration, which assigns the id, or by import, which keeps it. */
import { getContext, qualify } from "../../schema/subject-names.ts";
import { checkSubject, quote, RegistryError } from "../registry-error.ts";
import { digestContent } from "../state/guids.ts";
import { type RegistryState, toStoredValue, type Version } from "../state/registry-state.ts";
import type { Change } from "../state/registry-store.ts";
import { getMode } from "../state/settings.ts";
import { MAX_INT32, type SchemaContent } from "../state/stored-records.ts";
import { type Asked, expectVersion, expectWritable, isLive } from "./asked.ts";
import { Candidate, checkSize } from "./candidate.ts";
import { checkCompatibility, describeProblem } from "./compatibility.ts";
import { mergeContract, withVersionProperty } from "./contracts.ts";
import { findVersion } from "./lookup.ts";
import { expectNotFull } from "./room.ts";
import { invalidSchema, missingReference } from "./sources.ts";

export interface Registration {
  readonly subject: string;
  readonly content: SchemaContent;
  readonly normalize: boolean;
  /** Only an import sets the id and the GUID. */
  readonly id: number | undefined;
  readonly guid: string | undefined;
  /**
   * The version number that the request asks for, if any. "next" (the version -1) forces a new version, even if the subject has the schema.
   */
  readonly version: number | "next" | undefined;
}

const notPermitted = (message: string): RegistryError => new RegistryError("OPERATION_NOT_PERMITTED", message);

/**
 * Registers a schema under a subject, or returns the existing version if the subject has the schema already. The caller must have checked
 * the permission to register.
 */
export async function register(asked: Asked, registration: Registration): Promise<Version> {
  const { subject, content, normalize, id, version } = registration;
  checkSubject(subject);
  if (id !== undefined && getMode(asked.state, subject) === "IMPORT") return importVersion(asked, registration, id);
  const candidate = await Candidate.open(asked, subject, content, normalize);
  const isMeant = (each: Version): boolean => isLive(each) && (version ?? each.version) === each.version && (id || each.id) === each.id;
  const findKnown = () => findVersion(asked, candidate, asked.state.getVersions(subject).filter(isMeant), "registration");
  // Look for an existing version first, because every producer registers its schema when it starts. That look-up waits for no other
  // change, and works in every mode.
  const known = await findKnown();
  if (known !== undefined) return known;
  return asked.change(async (change) => {
    const { state } = asked;
    const meanwhile = await findKnown();
    if (meanwhile !== undefined) return meanwhile;
    if (state.getVersions(subject).length > 0) asked.permissions.demand("add a version to", subject);
    expectWritable(state, subject);
    if (getMode(state, subject) === "IMPORT") {
      throw notPermitted(`Subject ${quote(subject)} is in import mode, so a schema needs its id. Set the mode READWRITE after the import.`);
    }
    if (id)
      throw notPermitted(`Subject ${quote(subject)} is not in import mode, so the registry assigns the id. Set the mode IMPORT first.`);
    const next = getNextVersion(state, subject);
    if (typeof version === "number" && version !== next) {
      throw invalidSchema(`the next version of subject ${quote(subject)} is ${next}, not ${version}`);
    }
    return addVersion(asked, change, candidate, next, version === "next");
  });
}

/**
 * Checks a new schema's compatibility and stores it. With `isNumbered`, the version number is written into the schema's metadata. That
 * makes the schema unique, so it gets a new id.
 */
async function addVersion(asked: Asked, change: Change, candidate: Candidate, version: number, isNumbered: boolean): Promise<Version> {
  const { state } = asked;
  const { subject } = candidate;
  expectNotFull(asked, subject);
  const content = withVersionProperty(await candidate.toContent(), version, isNumbered);
  // A referenced schema may have been deleted since this one was parsed.
  const missing = content.references.find((reference) => state.findReferenced(subject, reference)?.isDeleted !== false);
  if (missing !== undefined) throw missingReference(missing);
  const { level, problems } = await checkCompatibility(asked, subject, content);
  if (problems.length > 0) {
    const message = `Schema being registered is incompatible with an earlier schema for subject ${quote(subject)} (${level}).`;
    throw new RegistryError("INCOMPATIBLE_SCHEMA", [message, ...problems.map(describeProblem)].join(" "), { problems });
  }
  const digest = digestContent(subject, content);
  const twin = state
    .findByDigest(digest)
    .find((each) => getContext(each.subject) === getContext(subject) && !asked.names.isOutside(each.subject));
  const { id, guid } = twin === undefined ? { id: await change.assignId(), guid: digest } : toStoredValue(twin);
  await change.write([{ kind: "SCHEMA", subject, version, value: { id, guid, content, isDeleted: false, unknownFields: undefined } }]);
  asked.report(`registered version ${version} of subject ${quote(subject)} with id ${id}`);
  return expectVersion(state, subject, version, true);
}

/**
 * Stores a schema under the id that it had in another registry. The text is stored as it is, even if it does not parse, because existing
 * records carry its id.
 */
function importVersion(asked: Asked, registration: Registration, id: number): Promise<Version> {
  const { subject, guid: given } = registration;
  const content = { ...registration.content, ...mergeContract({}, registration.content, undefined) };
  const wanted = registration.version === "next" ? undefined : registration.version;
  // All subjects share the schema ids, so a tenant's user must not choose one.
  if (asked.names.member !== undefined) asked.permissions.demandCluster("import a schema");
  asked.permissions.demand("add a version to", subject);
  checkSize(content.text);
  for (const reference of content.references) asked.permissions.demand("read", qualify(reference.subject, getContext(subject)));
  const digest = digestContent(subject, content);
  const { state } = asked;
  return asked.change(async ({ write }) => {
    if (getMode(state, subject) !== "IMPORT") throw notPermitted(`Subject ${quote(subject)} is no longer in import mode.`);
    const twins = state.findById(id).filter((each) => getContext(each.subject) === getContext(subject));
    if (twins.length > 0 && !twins.some((each) => each.digest === digest)) {
      throw notPermitted(`Overwrite new schema with id ${id} is not permitted. That id belongs to another schema.`);
    }
    // Choose the GUID to store with the imported version. If it is undefined, the version is treated as coming from another registry, and
    // its GUID is computed the way Confluent's registry does it.
    const guid = twins.length === 0 || given === digest ? given : twins.find((each) => each.hasStoredGuid && each.guid !== digest)?.guid;
    if (twins.length === 0 && given !== undefined && state.findByGuid(given).some(({ content: { text } }) => text !== content.text)) {
      throw notPermitted(`The GUID ${given} belongs to another schema.`);
    }
    const version = wanted ?? twins.findLast((each) => each.subject === subject && isLive(each))?.version ?? getNextVersion(state, subject);
    const existing = state.getVersion(subject, version);
    if (existing !== undefined && existing.id !== id) {
      throw notPermitted(`Version ${version} of subject ${quote(subject)} exists, and has the id ${existing.id}.`);
    }
    if (existing?.isDeleted === false) return existing;
    expectNotFull(asked, subject);
    const value = { id, guid, content, isDeleted: false, unknownFields: existing?.unknownFields };
    await write([{ kind: "SCHEMA", subject, version, value }]);
    asked.report(`imported version ${version} of subject ${quote(subject)} with id ${id}`);
    return expectVersion(state, subject, version, true);
  });
}

function getNextVersion(state: RegistryState, subject: string): number {
  const last = state.getVersions(subject).at(-1)?.version ?? 0;
  if (last >= MAX_INT32) throw notPermitted(`Subject ${quote(subject)} has reached the highest version.`);
  return last + 1;
}
