/**
 * Chooses the URL to go to after a login. Anybody can write a login link with the parameter `next`, so that must not lead to another site
 * or application (an open redirect).
 */

/**
 * Returns the URL to open after a login. `root` is the URL of the console's start page. `next` is the requested path within the console,
 * such as "/topics". If `next` is missing or unsafe, the result is `root`.
 */
export function findReturnUrl(root: string, next: string | null): string {
  const url = next !== null && /^\/(?![/\\])/.test(next) ? URL.parse(`.${next}`, root) : null;
  if (url === null || !url.href.startsWith(root) || url.href.startsWith(`${root}login`)) return root;
  // Paths with an escaped ".." are rejected too, because a proxy may decode "..%2F" and route the request to another application.
  return /(?:\/|%2f|%5c)(?:\.|%2e){2}(?:$|\/|%2f|%5c)/i.test(url.pathname) ? root : url.href;
}
