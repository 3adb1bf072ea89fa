/**
 * The compatibility level, mode and other settings in force for a registry subject. Each is the subject's own, else that of its context,
 * else that of `:.__GLOBAL:`, else that of the whole registry. The settings of the whole registry also serve as those of the default
 * context. So for a subject in the default context they take precedence over `:.__GLOBAL:`.
 */
import type { JsonObject } from "../../base/text/json.ts";
import { GLOBAL_SCOPE, LEVELS, type Level, MODES, type Mode } from "../../protocol/registry-request.ts";
import { getContext, qualify } from "../../schema/subject-names.ts";
import type { RegistryState } from "./registry-state.ts";
import type { SettingKind } from "./stored-records.ts";

export const DEFAULT_LEVEL: Level = "BACKWARD";

/** Returns the setting without its null fields, and without the subject, which newer registries repeat in the value. */
export function showSetting(setting: JsonObject | undefined): JsonObject {
  return Object.fromEntries(Object.entries(setting ?? {}).filter(([name, value]) => value !== null && name !== "subject"));
}

/**
 * Lists where a subject's settings can come from: the whole registry (""), `:.__GLOBAL:`, its context, and the subject itself. A later one
 * overrides an earlier one.
 */
function listScopes(subject: string): string[] {
  return ["", GLOBAL_SCOPE, qualify("", getContext(subject)), subject];
}

function inherit(state: RegistryState, kind: SettingKind, subject: string): JsonObject {
  return Object.fromEntries(listScopes(subject).flatMap((scope) => Object.entries(showSetting(state.getSetting(kind, scope)))));
}

export function getConfig(state: RegistryState, subject: string): JsonObject & { readonly compatibilityLevel: Level } {
  const config = inherit(state, "CONFIG", subject);
  return { ...config, compatibilityLevel: LEVELS.find((level) => level === config.compatibilityLevel) ?? DEFAULT_LEVEL };
}

/** Returns the mode in force for the subject. A mode that only another registry knows is treated as READONLY. */
export function getMode(state: RegistryState, subject: string): Mode {
  if (listScopes(subject).some((scope) => state.getSetting("MODE", scope)?.mode === "READONLY_OVERRIDE")) return "READONLY_OVERRIDE";
  const { mode = "READWRITE" } = inherit(state, "MODE", subject);
  return MODES.find((known) => known === mode) ?? "READONLY";
}

/** Returns the subject that `subject` is an alias of, or else `subject` itself. */
export function followAlias(state: RegistryState, subject: string): string {
  const alias = state.getSetting("CONFIG", subject)?.alias;
  return typeof alias === "string" && alias !== "" ? qualify(alias, getContext(subject)) : subject;
}
