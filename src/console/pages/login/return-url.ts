/**
 * Chooses the URL to go to after a login. Anybody can write a login link with the parameter `next`, so that must not lead to another site
 * or application (an open redirect).
 */

/** `root`: the URL of the console's first page. `next`: a path from there, such as "/topics". */
export function findReturnUrl(root: string, next: string | null): string {
  const url = next !== null && /^\/(?![/\\])/.test(next) ? URL.parse(`.${next}`, root) : null;
  if (url === null || !url.href.startsWith(root) || url.href.startsWith(`${root}login`)) return root;
  // Paths with an escaped ".." are rejected too, because a proxy may decode "..%2F" and route the request to another application.
  return /(?:\/|%2f|%5c)(?:\.|%2e){2}(?:$|\/|%2f|%5c)/i.test(url.pathname) ? root : url.href;
}
