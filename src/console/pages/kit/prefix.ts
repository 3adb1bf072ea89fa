/**
 * The path below which a proxy serves the console. Pages write paths from the console's root, such as "/topics", and never see the prefix.
 * It is added here to every link, and by the kit to requests and to `useNavigate`. scripts/tidy.ts rejects the ways around them.
 */
import { options } from "preact";

const configured = document.querySelector<HTMLMetaElement>("meta[name=path-prefix]")?.content ?? "";

/** "/weir", or "". The broker's own port serves the console without it too. */
export const PREFIX = `${location.pathname}/`.startsWith(`${configured}/`) ? configured : "";

/** What the browser needs for a path of the console. */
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
