/** Calls the schema registry's own API, which makes all changes. */
import { type ApiOptions, api } from "../kit/kit.ts";

export function askRegistry<Answer>(path: string, options: ApiOptions = {}): Promise<Answer> {
  return api<Answer>(path, { ...options, ofRegistry: true });
}

/**
 * Encodes a subject as a path segment. It rejects "", "." and "..", because the browser would drop such a segment, and request another
 * path.
 */
export function toSegment(subject: string): string {
  if (/^\.{0,2}$/.test(subject)) throw new Error(`"${subject}" cannot be the name of a subject`);
  return encodeURIComponent(subject.toWellFormed());
}

/** Returns a subject's path, which is the same below /api/v1 and below /registry. */
export const subjectPath = (subject: string): string => `/subjects/${toSegment(subject)}`;

export const isReadOnly = (mode: string): boolean => mode.startsWith("READONLY");
