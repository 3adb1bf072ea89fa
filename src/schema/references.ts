/**
 * Collects the direct and indirect references of a schema. The caller looks up each referenced schema, so that this code serves both the
 * registry, which has them in memory, and clients, which must request them.
 */
import { MAX_REFERENCED_BYTES, MAX_REFERENCES } from "./limits.ts";
import type { ReferencedSchema } from "./schema.ts";

interface Target<Reference> {
  readonly subject: string;
  readonly text: string;
  readonly references: readonly Reference[];
}

type Walk<Reference, Result> = Generator<readonly [fromSubject: string, reference: Reference], Result, Target<Reference>>;

/**
 * Walks a schema's direct and indirect references. It yields each reference, and the caller passes the referenced schema to `next`. If two
 * references have the same name, the root schema's reference wins, or else the first one found.
 * Returns the referenced schemas, with dependencies first. Returns undefined if they exceed MAX_REFERENCES or MAX_REFERENCED_BYTES.
 */
export function* walkReferences<Reference extends { readonly name: string }>(
  subject: string,
  references: readonly Reference[],
): Walk<Reference, ReferencedSchema[] | undefined> {
  const direct = new Map(references.map((reference) => [reference.name, reference]));
  const names = new Set<string>();
  const found: ReferencedSchema[] = [];
  let sizeBytes = 0;
  function* visit(from: Omit<Target<Reference>, "text">): Walk<Reference, boolean> {
    for (const reference of from.references) {
      const { name } = reference;
      if (names.has(name)) continue;
      names.add(name);
      const own = direct.get(name);
      const target = yield own === undefined ? [from.subject, reference] : [subject, own];
      sizeBytes += target.text.length;
      if (names.size > MAX_REFERENCES || sizeBytes > MAX_REFERENCED_BYTES || !(yield* visit(target))) return false;
      found.push({ name, text: target.text });
    }
    return true;
  }
  return (yield* visit({ subject, references })) ? found : undefined;
}
