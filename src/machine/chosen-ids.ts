/**
 * Lets the supervisor of `brokers=N` use the real node ids in its log, if the brokers choose their ids at startup. Each broker reports its
 * id with a line on stderr. Until then it is named by its position, such as "#2".
 */
const ID_LINE = /^weir-node-id (\d+)$/;

export const renderIdLine = (nodeId: number): string => `weir-node-id ${nodeId}`;

export class ChosenIds {
  readonly #names: Map<number, number | string>;

  /** `placeholders` are the temporary node ids under which the supervisor tracks the brokers that choose their own. */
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
