/**
 * Encodes the records of one user's requests with one schema. The decoder process does one job at a time, and each job costs a round trip.
 * So the small requests that arrive during a job form the next one. A costly record can fail only other records of the same user.
 */
import type { Converted } from "../../schema/schema-decoder.ts";

type Encode = (texts: readonly string[]) => Promise<readonly Converted<Uint8Array>[]>;

/** A call is shared if it has at most this many records and characters. */
const SMALL = { records: 4, characters: 8 * 1024 };

export function shareEncoder(encode: Encode): Encode {
  let running: Promise<unknown> = Promise.resolve();
  let next: { readonly texts: string[]; readonly results: ReturnType<Encode> } | undefined;
  const planNext = (): NonNullable<typeof next> => {
    const texts: string[] = [];
    const results = running.then(() => {
      next = undefined;
      return encode(texts);
    });
    running = results.then(
      () => {},
      () => {},
    );
    return { texts, results };
  };
  return async (texts) => {
    if (texts.length > SMALL.records || texts.reduce((sum, { length }) => sum + length, 0) > SMALL.characters) return encode(texts);
    next ??= planNext();
    const end = next.texts.push(...texts);
    return (await next.results).slice(end - texts.length, end);
  };
}
