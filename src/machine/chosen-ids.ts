/**
 * With `brokers=N`, a supervisor process runs several brokers, which may choose their node ids at startup. This file lets the supervisor
 * use those ids in its log. Each broker reports its id with a line on stderr. Until then it is named by its position, such as "#2".
 */
const ID_LINE = /^weir-node-id (\d+)$/;

export const renderIdLine = (nodeId: number): string => `weir-node-id ${nodeId}`;

export class ChosenIds {
  readonly #names: Map<number, number | string>;

  /**
   * `placeholders` has a temporary node id for each broker that chooses its own id at startup. The supervisor tracks the brokers under
   * these temporary ids.
   */
  constructor(placeholders: readonly number[]) {
    this.#names = new Map(placeholders.map((placeholder, index) => [placeholder, `#${index + 1}`]));
  }

  readonly nameBroker = (placeholder: number): number | string => this.#names.get(placeholder) ?? placeholder;

  /** Inspects one line of a broker's stderr. If the line reports the broker's node id, this stores the id and returns true. */
  takeLine(placeholder: number, line: string): boolean {
    const [, nodeId] = ID_LINE.exec(line) ?? [];
    if (nodeId !== undefined) this.#names.set(placeholder, Number(nodeId));
    return nodeId !== undefined;
  }
}
