/**
 * Lets the supervisor of `brokers=N` name brokers that choose their node ids. Each reports its id with a line on stderr. Until then it is
 * named by its position, such as "#2".
 */
const ID_LINE = /^weir-node-id (\d+)$/;

export const renderIdLine = (nodeId: number): string => `weir-node-id ${nodeId}`;

export class ChosenIds {
  readonly #names: Map<number, number | string>;

  /** `placeholders` are the ids under which the supervisor runs the brokers that choose theirs. */
  constructor(placeholders: readonly number[]) {
    this.#names = new Map(placeholders.map((placeholder, index) => [placeholder, `#${index + 1}`]));
  }

  readonly nameBroker = (placeholder: number): number | string => this.#names.get(placeholder) ?? placeholder;

  /** Returns true if that line of the broker's stderr was a report. */
  takeLine(placeholder: number, line: string): boolean {
    const [, nodeId] = ID_LINE.exec(line) ?? [];
    if (nodeId !== undefined) this.#names.set(placeholder, Number(nodeId));
    return nodeId !== undefined;
  }
}
