/**
 * Extracts the parts of an error message that may be shown outside the cluster. A message can quote another server's response, and so a
 * credential or a record. So only words from a fixed list are taken from it.
 */

const SIGNS = [
  /E(?:ACCES|ADDRINUSE|ADDRNOTAVAIL|AI_AGAIN|CONNREFUSED|CONNRESET|DQUOT|HOSTUNREACH|INVAL|IO|MFILE|NETUNREACH|NOENT|NOMEM|NOSPC)/,
  /E(?:NOTDIR|NOTFOUND|PERM|PIPE|ROFS|TIMEDOUT)|ConnectionRefused|(?:HTTP|status) [345]\d\d/,
  /AccessDenied|ExpiredToken|InternalError|InvalidAccessKeyId|NoSuchBucket|RequestTimeTooSkewed|SignatureDoesNotMatch|SlowDown/,
  /(?:Range|Reference|Syntax|Timeout|Type)Error/,
];
const SIGN = new RegExp(`\\b(?:${SIGNS.map(({ source }) => source).join("|")})\\b`, "g");
const SIGNS_MAX = 5;
const SEARCHED_CHARACTERS = 2_000;

/**
 * Returns the well-known error codes that occur in an error message. For example, "PUT failed: HTTP 403 AccessDenied for key AKIA1" gives
 * "HTTP 403" and "AccessDenied".
 */
export function findFailureSigns(text: string): string[] {
  return [...new Set(text.slice(0, SEARCHED_CHARACTERS).match(SIGN))].slice(0, SIGNS_MAX);
}

/**
 * Cuts one of Weir's own error messages where it begins to quote foreign text, which always follows a colon, a bracket or a quotation mark.
 * Only well-known error codes of the rest are kept. "the object store is unavailable: HTTP 503 busy" gives "the object store is unavailable
 * … (HTTP 503)".
 */
export function cutBeforeQuote(text: string): string {
  const own = /^[\w ,.'%/-]*/.exec(text)![0];
  if (own === text) return text;
  const signs = findFailureSigns(text.slice(own.length));
  return `${own.trimEnd()} …${signs.length === 0 ? "" : ` (${signs.join(", ")})`}`;
}
