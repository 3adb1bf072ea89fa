/** Ranges of Protobuf field numbers. A search takes logarithmic time, because a schema can have 100,000 of them. */

export interface Span<Part> {
  readonly first: number;
  readonly last: number;
  readonly part: Part;
}

export class Ranges<Part> {
  readonly #spans: readonly Span<Part>[];

  constructor(spans: readonly Span<Part>[]) {
    this.#spans = spans.toSorted((a, b) => a.first - b.first);
  }

  /** Finds a range that overlaps the one before it. */
  findOverlap(): Span<Part> | undefined {
    return this.#spans.find((span, index) => index > 0 && span.first <= this.#spans[index - 1]!.last);
  }

  /** Returns the `part` of the range that contains the number. The ranges must not overlap. */
  find(number: number): Part | undefined {
    let low = 0;
    let high = this.#spans.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const span = this.#spans[middle]!;
      if (number < span.first) high = middle;
      else if (number > span.last) low = middle + 1;
      else return span.part;
    }
    return undefined;
  }
}
