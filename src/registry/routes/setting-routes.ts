/**
 * The registry's routes below /config and /mode. Without a subject they apply to the context in the path, to the context of the caller's
 * tenant, or else to the whole registry.
 */

import { z } from "zod";
import { isObject, type JsonObject } from "../../base/text/json.ts";
import { GLOBAL_SCOPE, LEVELS, MODES } from "../../protocol/registry-request.ts";
import { POLICIES } from "../../schema/schema.ts";
import { getContext, qualify, splitSubject } from "../../schema/subject-names.ts";
import { checkSubject, quote, RegistryError } from "../registry-error.ts";
import { getConfig, getMode, showSetting } from "../state/settings.ts";
import type { SettingKind } from "../state/stored-records.ts";
import { expectWritable, isLive, subjectNotFound } from "../work/asked.ts";
import { checkContractPart } from "../work/contract-shapes.ts";
import { expectTenantNotFull } from "../work/room.ts";
import { getFlag, parseBody, type RouteRequest, type Routes, translatesReferences } from "./route.ts";

const toUpperCase = (value: unknown): unknown => (typeof value === "string" ? value.toUpperCase() : value);
const Level = z.preprocess(toUpperCase, z.enum(LEVELS, `it must be one of ${LEVELS.join(", ")}`).nullish());
const Contract = z.looseObject({}).nullish();

/** The settings of newer registries, which Weir does not support. */
const UNSUPPORTED = { validateNewSchemas: z.unknown().optional(), aliasForDeks: z.unknown().optional() };

const ConfigBody = z.object({
  ...UNSUPPORTED,
  compatibility: Level,
  /** A GET response calls the setting `compatibilityLevel`, so that name is accepted too. */
  compatibilityLevel: Level,
  compatibilityPolicy: z.preprocess(toUpperCase, z.enum(POLICIES, `it must be one of ${POLICIES.join(", ")}`).nullish()),
  normalize: z.boolean().nullish(),
  alias: z.string().max(1000).nullish(),
  compatibilityGroup: z.string().max(1000).nullish(),
  validateFields: z.boolean().nullish(),
  validateRules: z.boolean().nullish(),
  defaultMetadata: Contract,
  overrideMetadata: Contract,
  defaultRuleSet: Contract,
  overrideRuleSet: Contract,
});
const ModeBody = z.object({ mode: z.preprocess(toUpperCase, z.enum(MODES, `it must be one of ${MODES.join(", ")}`).nullable()) });

const NOT_SET = {
  CONFIG: ["SUBJECT_CONFIG_NOT_FOUND", "compatibility"],
  MODE: ["SUBJECT_MODE_NOT_FOUND", "mode"],
} as const;

const isContext = (subject: string): boolean => splitSubject(subject).name === "";
const isWithin = (subject: string, scope: string): boolean => scope === GLOBAL_SCOPE || getContext(subject) === getContext(scope);
/**
 * Returns whether the request is about the top level of the caller's settings: the whole registry, or for a tenant's user the tenant's
 * context. A GET at that level returns the effective settings instead of "not found", even if none were set.
 */
const isRoot = ({ subject, names }: RouteRequest): boolean => subject === qualify("", names.home);
const nameScope = (subject: string): string => (subject === "" ? "the registry" : quote(subject));

function demandChange({ permissions, subject }: RouteRequest): void {
  if (isContext(subject)) permissions.demandContext(subject, `configure ${nameScope(subject)}`);
  else permissions.demand("configure", subject);
  checkSubject(subject, true);
}

/**
 * Handles a GET of a subject's or context's configuration or mode. `inForce` is the effective value, including what the subject inherits.
 */
function showOne(request: RouteRequest, kind: SettingKind, inForce: JsonObject): JsonObject {
  const { state, permissions, subject } = request;
  if (isContext(subject)) permissions.demandInside(subject);
  else permissions.demand("read the settings of", subject);
  if (isRoot(request) || getFlag(request, "defaultToGlobal")) return inForce;
  const own = state.getSetting(kind, subject);
  if (own !== undefined) return showSetting(own);
  const [code, what] = NOT_SET[kind];
  throw new RegistryError(code, `Subject ${quote(subject)} does not have subject-level ${what} configured`);
}

/**
 * Returns the stored form of the subject name that a new alias points to, and checks the caller's permission for it. If the alias and its
 * target belong to different tenants, the caller must be allowed to read the target. The reason is that the writer of Iceberg tables
 * follows aliases without checking permissions.
 */
function readAlias(request: RouteRequest, written: string): string {
  const { names, permissions, state, subject } = request;
  const alias = translatesReferences(request, subject) ? names.readReference(subject, written, state) : written;
  const target = qualify(alias, getContext(subject));
  permissions.demandInside(target);
  if (names.findTenant(target) !== names.findTenant(subject)) permissions.demand("read", target);
  return alias;
}

/** Handles PUT /config. Fields that the request does not name keep their values, and null removes one. */
function putConfig(request: RouteRequest): Promise<JsonObject> {
  const { state, subject } = request;
  demandChange(request);
  const { compatibility, compatibilityLevel, ...rest } = parseBody(request, ConfigBody, "INVALID_COMPATIBILITY_LEVEL");
  const level = compatibility === undefined ? compatibilityLevel : (compatibility ?? compatibilityLevel ?? null);
  const inForce = getConfig(state, subject);
  const changes: Record<string, unknown> = {};
  for (const [name, value] of Object.entries({ compatibilityLevel: level, ...rest })) {
    if (value === undefined) continue;
    // Accept an unsupported setting if its value is unchanged. A script may send back what it got from a GET request, and that can include
    // settings which Weir imported from another registry.
    if (Object.hasOwn(UNSUPPORTED, name) && value !== null && !Bun.deepEquals(value, inForce[name])) {
      throw new RegistryError("INVALID_COMPATIBILITY_LEVEL", `Weir does not support the setting ${name}. Leave it out.`);
    }
    if (/^(?:default|override)/.test(name) && isObject(value)) checkContractPart(name, value);
    changes[name] = value;
  }
  if (Object.keys(changes).length === 0) {
    throw new RegistryError(
      "INVALID_COMPATIBILITY_LEVEL",
      'The request has no known setting. Send, for example, {"compatibility":"FULL"}.',
    );
  }
  if (rest.alias) checkSubject(qualify(rest.alias, getContext(subject)));
  if (rest.alias && isContext(subject)) throw new RegistryError("OPERATION_NOT_PERMITTED", "Only a subject can be an alias.");
  if (rest.alias) changes.alias = readAlias(request, rest.alias);
  return request.change(async ({ write }) => {
    expectWritable(state, subject);
    const value = { ...state.getSetting("CONFIG", subject), ...changes };
    for (const name of Object.keys(changes)) if (changes[name] === null) delete value[name];
    // A tenant that has reached its size limit cannot enlarge a subject's settings. The settings of its context are exempt, because they
    // are only one record, and must stay changeable.
    const isGrowing = JSON.stringify(value).length > JSON.stringify(state.getSetting("CONFIG", subject) ?? {}).length;
    if (isGrowing && !isContext(subject)) expectTenantNotFull(request, subject);
    await write([{ kind: "CONFIG", subject, value: Object.keys(showSetting(value)).length === 0 ? null : value }]);
    request.report(`set ${Object.keys(changes).join(", ")} of ${nameScope(subject)}${level ? ` (${level})` : ""}`);
    return showSetting({ compatibility: level ?? null, ...rest });
  });
}

function putMode(request: RouteRequest): Promise<JsonObject> {
  const { state, subject } = request;
  demandChange(request);
  const { mode } = parseBody(request, ModeBody, "INVALID_MODE");
  // The mode IMPORT needs a cluster permission, because an import chooses schema ids, which all subjects share.
  if (mode === "IMPORT") request.permissions.demandCluster("set the mode IMPORT");
  const isForced = getFlag(request, "force");
  return request.change(async ({ write }) => {
    if (mode === "IMPORT" && !isForced && getMode(state, subject) !== mode) {
      const inScope = isContext(subject) ? state.listSubjects().filter((each) => isWithin(each, subject)) : [subject];
      if (inScope.some((each) => state.getVersions(each).some(isLive))) {
        throw new RegistryError(
          "OPERATION_NOT_PERMITTED",
          "Cannot import since found existing subjects. Add --force to `weir schema mode`, or force=true to the request, to import beside them.",
        );
      }
    }
    if (mode !== null && !isContext(subject) && state.getSetting("MODE", subject) === undefined) expectTenantNotFull(request, subject);
    await write([{ kind: "MODE", subject, value: mode && { ...state.getSetting("MODE", subject), mode } }]);
    request.report(mode === null ? `reset the mode of ${nameScope(subject)}` : `set the mode of ${nameScope(subject)} to ${mode}`);
    return showSetting({ mode });
  });
}

/** Deletes a setting, and returns its former value. With the parameter `recursive`, the subjects of a context lose their modes too. */
function deleteSetting(request: RouteRequest, kind: SettingKind, inForce: JsonObject): Promise<JsonObject> {
  const { state, subject } = request;
  demandChange(request);
  const isRecursive = kind === "MODE" && isContext(subject) && getFlag(request, "recursive");
  return request.change(async ({ write }) => {
    const own = state.getSetting(kind, subject);
    const inner = isRecursive ? state.listScopes(kind).filter((each) => !isContext(each) && isWithin(each, subject)) : [];
    const scopes = own === undefined ? inner : [...inner, subject];
    if (scopes.length === 0 && isRoot(request)) return inForce;
    if (scopes.length === 0) throw subjectNotFound(subject);
    if (kind === "CONFIG") expectWritable(state, subject);
    await write(scopes.map((scope) => ({ kind, subject: scope, value: null })));
    request.report(
      `reset the ${kind === "CONFIG" ? "configuration" : "mode"} of ${nameScope(subject)}${inner.length > 0 ? " and its subjects" : ""}`,
    );
    return own === undefined ? inForce : showSetting(own);
  });
}

const findConfig = ({ state, subject }: RouteRequest): JsonObject => getConfig(state, subject);
const findMode = ({ state, subject }: RouteRequest): JsonObject => ({ mode: getMode(state, subject) });

export const SETTING_ROUTES: Routes = Object.fromEntries(
  ["", "/:subject"].flatMap((path): [string, Routes[string]][] => [
    [`GET /config${path}`, (request) => showOne(request, "CONFIG", findConfig(request))],
    [`PUT /config${path}`, putConfig],
    [`DELETE /config${path}`, (request) => deleteSetting(request, "CONFIG", findConfig(request))],
    [`GET /mode${path}`, (request) => showOne(request, "MODE", findMode(request))],
    [`PUT /mode${path}`, putMode],
    [`DELETE /mode${path}`, (request) => deleteSetting(request, "MODE", findMode(request))],
  ]),
);
