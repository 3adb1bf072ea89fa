/**
 * The order in which the fields, extensions and messages of a Protobuf file or message are printed. A record names its message type by that
 * type's position in the descriptor, so printing must not change those positions. A map field or a group implicitly declares a message too,
 * so it must stay between the same nested messages.
 */
import { type Field, isMapEntry, listGroups, type MessageType, type Scope, Type } from "./model.ts";

/** Fields that are printed in one block: those of a oneof, or extensions of the same message. */
interface Block {
  readonly kind: "block";
  readonly fields: Field[];
}

export type Member = MessageType | Field | Block;

/**
 * Returns the members of a file or message in the order in which they are printed.
 *
 * @param messages The messages that `scope` declares, in the order that they must have in the descriptor.
 * @param isShort Whether a message is the entry of a map that is printed as `map<K, V>`.
 */
export function arrangeMembers(
  scope: Scope,
  isSorted: boolean,
  messages: readonly MessageType[],
  isShort: (message: MessageType | undefined) => boolean,
): Member[] {
  const fields = scope.kind === "message" ? scope.fields : [];
  const groups = listGroups(scope);
  const maySort = isSorted && groups.size === 0;
  const fieldQueue = new Queue(gatherOneofs(maySort ? fields.toSorted(compareNumbers) : fields));
  const extensionQueue = new Queue(gatherExtensions(maySort ? scope.extensions.toSorted(compareExtensions) : scope.extensions));
  const members: Member[] = [];
  let waiting: Member[] = [];
  const add = (list: readonly Member[]) => {
    for (const member of list) members.push(member);
  };
  for (const message of messages) {
    const group = groups.get(message);
    if (group === undefined && !isShort(message)) {
      waiting.push(message);
      continue;
    }
    // `message` is declared implicitly, either as the entry type of a map field or as the type of a Protobuf group. It does not matter
    // which map field declares the entry type at this position, because a record never has an entry type as its message type.
    const taken = group === undefined ? fieldQueue.takeNextMap(isShort) : (group.extendee ? extensionQueue : fieldQueue).takeThrough(group);
    if (taken.length === 0) continue;
    add([...taken.slice(0, -1), ...waiting, taken.at(-1)!]);
    waiting = [];
  }
  add([...fieldQueue.takeRest(), ...waiting, ...extensionQueue.takeRest()]);
  return members;
}

/**
 * Lists the members of a Protobuf file or message in an order that does not depend on which client has printed the schema. Oneofs come
 * after the other fields, and extensions are grouped by the message that they extend, because the Java client prints them that way.
 */
export function listComparableMembers(scope: Scope, isSorted: boolean): Member[] {
  const declared = scope.kind === "message" ? scope.fields : [];
  const fields = gatherOneofs(isSorted ? declared.toSorted(compareNumbers) : declared);
  const groups = listGroups(scope);
  return [
    ...fields.filter(({ kind }) => kind === "field"),
    ...fields.filter(({ kind }) => kind === "block"),
    ...scope.messages.filter((message) => !isMapEntry(message) && !groups.has(message)),
    ...gatherExtensions(scope.extensions.toSorted(compareExtensions)),
  ];
}

class Queue {
  readonly #members: readonly (Field | Block)[];
  readonly #positions = new Map<Field, number>();
  #next = 0;

  constructor(members: readonly (Field | Block)[]) {
    this.#members = members;
    for (const [index, member] of members.entries()) {
      for (const field of member.kind === "block" ? member.fields : [member]) this.#positions.set(field, index);
    }
  }

  takeThrough(field: Field): Member[] {
    return this.#takeUntil(this.#positions.get(field)! + 1);
  }

  takeNextMap(isShort: (message: MessageType | undefined) => boolean): Member[] {
    for (let index = this.#next; index < this.#members.length; index++) {
      const member = this.#members[index]!;
      if (member.kind === "field" && isShort(member.message)) return this.#takeUntil(index + 1);
    }
    return [];
  }

  takeRest(): Member[] {
    return this.#takeUntil(this.#members.length);
  }

  #takeUntil(end: number): Member[] {
    const taken = this.#members.slice(this.#next, end);
    this.#next = Math.max(this.#next, end);
    return taken;
  }
}

function gatherOneofs(fields: readonly Field[]): (Field | Block)[] {
  const runs = Map.groupBy(fields, (field) => field.oneof ?? field);
  return [...runs].map(([owner, fields]) => (owner.kind === "oneof" ? { kind: "block", fields } : owner));
}

/**
 * Combines consecutive extensions of the same message into `extend` blocks. A field of Protobuf's `group` type begins a new block, because
 * a nested message may have to be printed just before it.
 */
function gatherExtensions(extensions: readonly Field[]): Block[] {
  const blocks: Block[] = [];
  for (const field of extensions) {
    const last = blocks.at(-1);
    if (last !== undefined && last.fields[0]!.extendee === field.extendee && !isGroup(field)) last.fields.push(field);
    else blocks.push({ kind: "block", fields: [field] });
  }
  return blocks;
}

function isGroup(field: Field): boolean {
  return field.proto.type === Type.GROUP;
}

function compareNumbers(a: Field, b: Field): number {
  return a.proto.number - b.proto.number;
}

function compareExtensions(a: Field, b: Field): number {
  return Number(a.proto.extendee > b.proto.extendee) - Number(a.proto.extendee < b.proto.extendee) || compareNumbers(a, b);
}
