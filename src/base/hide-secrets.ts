/**
 * Removes secrets from user input before it is quoted in an error message. Showing a wrong value helps, but it can contain a password that
 * was put into the wrong setting.
 */

const HIDDEN = "[hidden]";
/** Matches the user and password of a URL. It extends to the last "@" before the next URL, because a password can contain "/" and "@". */
const URL_CREDENTIALS = /\/\/(?:(?!:\/\/).)*@/gs;
const BARE_CREDENTIALS = /^[^/]*:(?!\/).*@/s;
/** Matches text that is followed by a secret, or by something that can contain one. */
const BEFORE_SECRET =
  /-----BEGIN|LoginModule|(?:passw|passphrase|pwd|secret|token|credential|signature|sig\b|\bsas\b|key|jaas|user_)[\w.-]*\s*(?:=|%3D)/i;

/**
 * Returns `text` with its secrets hidden. The credentials in a URL are masked, and the text is cut off where a PEM block, a JAAS entry or a
 * password's value begins.
 */
export function hideSecrets(text: string): string {
  const shown = text.replace(URL_CREDENTIALS, "//***@").replace(BARE_CREDENTIALS, "***@");
  const secret = BEFORE_SECRET.exec(shown);
  return secret === null ? shown : `${shown.slice(0, secret.index + secret[0].length)}${HIDDEN}`;
}

/** Whether `text` is a web address with a password or with a secret among its parameters. */
export function hasCredentials(text: string): boolean {
  return /^https?:/i.test(text) && hideSecrets(text) !== text;
}
