/**
 * Quotes a name for a command that a person will paste. A shell reads it as one word, and it has no control characters that a terminal
 * would interpret.
 */
export function toShellWord(text: string): string {
  if (/^[\w./:=,@%+-]+$/.test(text)) return text;
  if (!/\p{Cc}/u.test(text)) return `'${text.replaceAll("'", "'\\''")}'`;
  const toEscape = (control: string): string => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `$'${text.replace(/[\\']/g, "\\$&").replace(/\p{Cc}/gu, toEscape)}'`;
}
