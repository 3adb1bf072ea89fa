/**
 * The layout around every page of the console: the navigation sidebar, the "Skip to content" link, and the short pop-up messages (toasts).
 */

import { useEffect, useErrorBoundary, useRef } from "preact/hooks";
import type { Session } from "../../api/session/session-schemas.ts";
import { listAccessSections } from "../access/access-page.tsx";
import { Card, ErrorState, Icon, Logo, PageHeader, session, UserText, useApi, usePath } from "../kit/kit.ts";
import { Toasts } from "../kit/toast.tsx";
import { UserMenu } from "../login/user-menu.tsx";
import { Routes } from "./routes.tsx";
import { ThemeSwitch } from "./theme-switch.tsx";

const SECTIONS = [
  { href: "/", label: "Overview", icon: "overview" },
  { href: "/topics", label: "Topics", icon: "topics" },
  { href: "/schemas", label: "Schemas", icon: "schemas" },
  { href: "/groups", label: "Groups", icon: "groups" },
  { href: "/clients", label: "Clients", icon: "clients" },
  { href: "/connectors", label: "Connectors", icon: "connectors" },
  { href: "/brokers", label: "Brokers", icon: "brokers" },
  { href: "/links", label: "Links", icon: "links" },
  { href: "/access", label: "Access", icon: "access" },
] as const;

/** The sections that need a permission. The others show each user what it may see. */
const MAY_OPEN: Readonly<Record<string, (user: Session) => boolean>> = {
  "/connectors": ({ showsConnectors }) => showsConnectors,
  "/brokers": ({ allowed }) => allowed.describeCluster,
  "/links": ({ allowed }) => allowed.describeCluster,
  "/access": (user) => listAccessSections(user).length > 0,
};

function Sidebar({ path }: { path: string }) {
  const { data } = useApi<Session>("/session");
  useEffect(() => {
    session.value = data;
  }, [data]);
  const sections = SECTIONS.filter(({ href }) => MAY_OPEN[href] === undefined || (data !== undefined && MAY_OPEN[href](data)));
  return (
    <header class="sidebar">
      <a class="brand" href="/">
        <Logo />
        Weir
      </a>
      {data?.tenant && (
        <p class="frame-tenant">
          <Icon name="tenant" />
          <span class="nav-wide">Tenant</span> <UserText truncate text={data.tenant} />
        </p>
      )}
      <nav aria-label="Main">
        {sections.map(({ href, label, icon }) => (
          <a key={href} class="nav-item" href={href} aria-current={`/${path.split("/")[1]}` === href ? "page" : undefined}>
            <Icon name={icon} />
            {label}
          </a>
        ))}
      </nav>
      <div class="sidebar-end">
        <a class="nav-item" href="/api/v1/openapi.json">
          <Icon name="code" />
          <span class="nav-wide">OpenAPI</span>
        </a>
        <ThemeSwitch />
        <UserMenu session={data} />
      </div>
    </header>
  );
}

function View() {
  const [error, reset] = useErrorBoundary();
  if (error === undefined) return <Routes />;
  return (
    <>
      <PageHeader title="This page failed" />
      <Card>
        <ErrorState error={error} onRetry={reset} />
      </Card>
    </>
  );
}

export function Frame() {
  const path = usePath();
  const main = useRef<HTMLElement>(null);
  const shownPath = useRef(path);
  useEffect(() => {
    if (shownPath.current === path) return;
    shownPath.current = path;
    scrollTo(0, 0);
    // The focus moves to the new page, so that a screen reader reads it, and the Tab key continues in it.
    if (!main.current?.contains(document.activeElement)) main.current?.focus({ preventScroll: true });
  }, [path]);
  const isBare = path === "/login";
  return (
    <div class={isBare ? "frame bare" : "frame"}>
      {!isBare && (
        <a class="skip-link" href="#main">
          Skip to content
        </a>
      )}
      {!isBare && <Sidebar path={path} />}
      <main id="main" ref={main} tabIndex={-1}>
        <View key={path} />
      </main>
      <Toasts />
    </div>
  );
}
