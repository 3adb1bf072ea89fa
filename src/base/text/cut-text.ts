/** Limits the length of a text that a client has chosen. */

/**
 * Truncates the text to `maxChars` characters and an ellipsis. The result is a real copy, because a slice of a string would keep the whole
 * original in memory.
 */
export function cutText(text: string, maxChars: number): string {
  return text.length <= maxChars ? text : `${Buffer.from(text.slice(0, maxChars)).toString()}…`;
}
