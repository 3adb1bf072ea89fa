/** Helpers that format counts and names in the messages of findings (diagnosed problems). */

const NAME_CHARACTERS = 200;

export const showCount = (count: number): string => count.toLocaleString("en");
export const countOf = (count: number, noun: string): string => `${showCount(count)} ${noun}${count === 1 ? "" : "s"}`;
/** Quotes and shortens a name that a client has chosen. */
export const quote = (name: string): string => JSON.stringify(name.length > NAME_CHARACTERS ? `${name.slice(0, NAME_CHARACTERS)}…` : name);
