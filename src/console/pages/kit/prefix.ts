/**
 * The path prefix under which a reverse proxy serves the console. Page code writes paths from the console's root, such as "/topics", and
 * never sees the prefix. This file adds it to every link, and other files of kit/ add it to requests and to `useNavigate`. scripts/tidy.ts
 * rejects code that bypasses them.
 */
import { options } from "preact";

const configured = document.querySelector<HTMLMetaElement>("meta[name=path-prefix]")?.content ?? "";

/** The prefix in use, such as "/weir". It is "" if none is configured, or if the console was opened at the broker's own port without it. */
export const PREFIX = `${location.pathname}/`.startsWith(`${configured}/`) ? configured : "";

/** Converts a console path such as "/topics" to an absolute URL that includes the path prefix. */
export const toBrowserUrl = (path: string): string => location.origin + PREFIX + path;

export const withoutPrefix = (pathname: string): string => pathname.slice(PREFIX.length) || "/";

if (PREFIX !== "") {
  const next = options.vnode;
  options.vnode = (node) => {
    const props = node.props as { href?: unknown };
    if (node.type === "a" && typeof props.href === "string" && props.href.startsWith("/")) props.href = toBrowserUrl(props.href);
    next?.(node);
  };
}
