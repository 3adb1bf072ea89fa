/** The schema registry's routes below /subjects and /compatibility. */
import { unescape as unescapeQuery } from "node:querystring";
import { RegistryError } from "../registry-error.ts";
import type { Version } from "../state/registry-state.ts";
import { followAlias } from "../state/settings.ts";
import { expectReadable, expectVersion, expectVersions, findReadingRight, isLive, listNamesakes } from "../work/asked.ts";
import { Candidate } from "../work/candidate.ts";
import { checkCompatibility, describeProblem } from "../work/compatibility.ts";
import { getProperty } from "../work/contracts.ts";
import { deleteSubject, deleteVersion } from "../work/deletion.ts";
import { findVersion } from "../work/lookup.ts";
import { register } from "../work/registration.ts";
import { getFlag, getVersionName, type RouteRequest, type Routes, Written, writeList } from "./route.ts";
import { readRegistration, readRetagging } from "./schema-body.ts";
import { formatText, readDeletedFilter, readPrefixFilter, showAsAsked, showSubject, showVersion } from "./show-schema.ts";

async function readCandidate(request: RouteRequest, subject: string): Promise<Candidate> {
  const { content, normalize } = await readRegistration(request, subject);
  return Candidate.open(request, subject, content, normalize);
}

const getSubject = ({ state, subject }: RouteRequest): string => followAlias(state, subject);
const show = async (request: RouteRequest, version: Version) => ({
  ...showVersion(request, version),
  ...(await showAsAsked(request, version)),
});

/**
 * Returns the subjects that the request may mean. If it names no context and the default context lacks the subject, those are the subjects
 * of that name in other contexts.
 */
function listMeantSubjects(request: RouteRequest): string[] {
  const subject = getSubject(request);
  const others = request.namesContext || subject !== request.subject ? [] : listNamesakes(request, subject, getFlag(request, "deleted"));
  return others.length === 0 ? [subject] : others;
}

function readVersion(request: RouteRequest): Version {
  const [subjects, name, withDeleted] = [listMeantSubjects(request), getVersionName(request), getFlag(request, "deleted")];
  const hasIt = (subject: string): boolean =>
    request.state.getVersions(subject).some((each) => each.version === name && (withDeleted || isLive(each)));
  return expectReadable(request, subjects.find(hasIt) ?? subjects[0]!, name, withDeleted);
}

function listSubjects(request: RouteRequest): Promise<Written> {
  const { state, permissions } = request;
  const [hasPrefix, isWanted] = [readPrefixFilter(request), readDeletedFilter(request)];
  return writeList(request, state.listSubjects(), (subject) => {
    const versions = hasPrefix(subject) ? state.getVersions(subject) : [];
    return versions.length > 0 && isWanted(!versions.some(isLive)) && permissions.may("list", subject)
      ? [showSubject(request, subject)]
      : [];
  });
}

function listVersions(request: RouteRequest): Promise<Written> {
  const subject = getSubject(request);
  const isWanted = readDeletedFilter(request);
  request.permissions.demand("list", subject);
  const versions = expectVersions(request.state, subject, isWanted(true));
  return writeList(request, versions, ({ version, isDeleted }) => (isWanted(isDeleted) ? [version] : []));
}

async function registerSchema(request: RouteRequest): Promise<unknown> {
  const subject = getSubject(request);
  request.permissions.demand("register", subject);
  return show(request, await register(request, await readRegistration(request, subject)));
}

async function retag(request: RouteRequest): Promise<unknown> {
  const subject = getSubject(request);
  request.permissions.demand("register", subject);
  const base = expectVersion(request.state, subject, getVersionName(request), false);
  return show(request, await register(request, await readRetagging(request, base)));
}

/**
 * Handles POST /subjects/:subject, which finds the subject's version that has a given schema. A caller normally needs permission for the
 * subject. It may also find a version that is referenced by a schema it may read. Serializers with `auto.register.schemas=false` need this
 * exception to look up their schemas' references.
 */
async function lookUp(request: RouteRequest): Promise<unknown> {
  const { state, permissions } = request;
  const subjects = listMeantSubjects(request);
  let refusal: RegistryError | undefined;
  for (const subject of subjects) {
    const readable = state.getVersions(subject).filter((each) => findReadingRight(request, [each]) !== undefined);
    if (readable.length === 0) permissions.demand("read", subject);
    const wanted = new Set(expectVersions(state, subject, getFlag(request, "deleted")));
    try {
      const versions = readable.filter((each) => wanted.has(each));
      const found = await findVersion(request, await readCandidate(request, subject), versions, "look-up");
      if (found !== undefined) return await show(request, found);
    } catch (error) {
      // The look-up has failed for this subject. Go on to the subject of the same name in the next context, because the schema's references
      // may exist only in that context.
      if (!(error instanceof RegistryError)) throw error;
      refusal ??= error;
    }
  }
  throw refusal ?? new RegistryError("SCHEMA_NOT_FOUND", "Schema not found");
}

function findByMetadata(request: RouteRequest): Promise<unknown> {
  const subject = getSubject(request);
  request.permissions.demand("read", subject);
  const [keys, values] = [request.query.getAll("key"), request.query.getAll("value")];
  const versions = expectVersions(request.state, subject, getFlag(request, "deleted"));
  const find = (read: (text: string) => string): Version | undefined =>
    versions.findLast(({ content }) => keys.every((key, index) => getProperty(content, read(key)) === read(values[index] ?? "")));
  // Try again with the query decoded once more, because Python's client encodes keys and values twice.
  const found = find(String) ?? find(unescapeQuery);
  if (found === undefined) throw new RegistryError("SCHEMA_NOT_FOUND", "Schema not found");
  return show(request, found);
}

function listReferrers(request: RouteRequest): Promise<Written> {
  const name = getVersionName(request);
  const referrers = request.state.listReferrers(expectReadable(request, getSubject(request), name, name !== "latest"));
  const ids = referrers.filter((each) => isLive(each) && request.permissions.may("list", each.subject)).map(({ id }) => id);
  return writeList(
    request,
    [...new Set(ids)].sort((left, right) => left - right),
    (id) => [id],
  );
}

/**
 * Handles a compatibility test. Without a version in the path, it runs the check that a registration would. A schema passes that check if
 * the subject has it already.
 */
async function testCompatibility(request: RouteRequest): Promise<unknown> {
  const { state, permissions, parameter } = request;
  const subject = getSubject(request);
  permissions.demand("read", subject);
  const live = state.getVersions(subject).filter(isLive);
  // Testing against the version "latest" is no error if the subject has no versions yet, because CI pipelines also test a schema before its
  // first registration.
  const isOfAll = parameter === "" || (getVersionName(request) === "latest" && live.length === 0);
  const only = isOfAll ? undefined : expectVersion(state, subject, getVersionName(request), false);
  const candidate = await readCandidate(request, subject);
  const isKnown = isOfAll && (await findVersion(request, candidate, live, "registration")) !== undefined;
  const { problems } = isKnown ? { problems: [] } : await checkCompatibility(request, subject, await candidate.toContent(), only);
  const details = getFlag(request, "verbose") ? { messages: problems.map(describeProblem), problems } : {};
  return { is_compatible: problems.length === 0, ...details };
}

export const SUBJECT_ROUTES: Routes = {
  "GET /subjects": listSubjects,
  "POST /subjects/:subject": lookUp,
  "DELETE /subjects/:subject": (request) => deleteSubject(request, getSubject(request), getFlag(request, "permanent")),
  "GET /subjects/:subject/metadata": findByMetadata,
  "GET /subjects/:subject/versions": listVersions,
  "POST /subjects/:subject/versions": registerSchema,
  "GET /subjects/:subject/versions/:version": (request) => show(request, readVersion(request)),
  "DELETE /subjects/:subject/versions/:version": (request) =>
    deleteVersion(request, getSubject(request), getVersionName(request), getFlag(request, "permanent")),
  "GET /subjects/:subject/versions/:version/schema": async (request) => new Written(await formatText(request, readVersion(request))),
  "POST /subjects/:subject/versions/:version/tags": retag,
  "GET /subjects/:subject/versions/:version/referencedby": listReferrers,
  "POST /compatibility/subjects/:subject/versions": testCompatibility,
  "POST /compatibility/subjects/:subject/versions/:version": testCompatibility,
};
