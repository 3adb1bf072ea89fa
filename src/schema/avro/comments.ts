/** Avro's Java library allows the comments of Java in a schema, and many .avsc files begin with one. */

/**
 * Replaces the comments in a schema's text by spaces, so that lines and columns stay the same. A comment that is not closed is left in
 * place, and the JSON parser reports it.
 */
export function blankComments(text: string): string {
  if (!text.includes("/")) return text;
  let result = "";
  let copied = 0;
  let isInString = false;
  for (let at = 0; at < text.length; at++) {
    if (text[at] === '"') isInString = !isInString;
    else if (isInString && text[at] === "\\") at++;
    else if (!isInString && text[at] === "/") {
      const end = findEnd(text, at);
      if (end === undefined) break;
      result += text.slice(copied, at) + text.slice(at, end).replace(/[^\n]/g, " ");
      copied = end;
      at = end - 1;
    }
  }
  return result + text.slice(copied);
}

function findEnd(text: string, start: number): number | undefined {
  if (text[start + 1] === "*") {
    const close = text.indexOf("*/", start + 2);
    return close < 0 ? undefined : close + 2;
  }
  if (text[start + 1] !== "/") return undefined;
  let end = start;
  while (end < text.length && text[end] !== "\n" && text[end] !== "\r") end++;
  return end;
}
