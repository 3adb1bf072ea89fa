/**
 * Tells a schema registry client that its URL lacks `/registry`. The client would report an HTML page or a bare 404 only as "Unexpected
 * character".
 */
import type { MiddlewareHandler } from "hono";
import type { ConsoleUrl } from "../config/security/console-url.ts";
import { answerRegistryRefusal } from "./access/refusal.ts";
import { REGISTRY_ROOTS } from "./http-listener.ts";
import { findOwnUrl } from "./own-url.ts";

const REGISTRY_PATHS =
  /^\/+(?:(?:subjects|compatibility|config|mode|contexts|associations|v1\/metadata)(?:\/|$)|schemas\/(?:ids|guids)\/.|schemas\/types$)/;

export const nameRegistryUrl =
  (url: ConsoleUrl | undefined): MiddlewareHandler =>
  async ({ req }, next) => {
    const { pathname } = new URL(req.url);
    // A browser that asks for a path below /schemas wants a page of the console, not the schema registry. A browser is recognized by XHTML
    // in its Accept header. text/html would not do, because the registry's Java client sends that too.
    const isBrowser = req.header("accept")?.includes("application/xhtml+xml") === true;
    const isList = pathname === "/schemas" && /json/.test(req.header("accept") ?? "");
    if ((isBrowser && pathname.startsWith("/schemas")) || !(isList || REGISTRY_PATHS.test(pathname))) return next();
    const remedy = `set schema.registry.url to ${findOwnUrl(url, req.raw)}${REGISTRY_ROOTS.http}`;
    return answerRegistryRefusal(req.raw, { status: 404, message: "This is Weir's console, and not its schema registry", remedy });
  };
