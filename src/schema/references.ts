/**
 * Collects the direct and indirect references of a schema. The caller does the lookups, because the registry has the schemas in memory and
 * a client must request them.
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
 * Yields each reference, and expects the referenced schema as the argument of `next`. Of two references with the same name, the root
 * schema's own one counts, or else the first one found. Returns the schemas, each after those that it refers to. Returns undefined if they
 * exceed MAX_REFERENCES or MAX_REFERENCED_BYTES.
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
