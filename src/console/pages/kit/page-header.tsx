/** The top of a page. It also sets the title of the browser's tab. */
import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { usePath } from "./hooks.ts";
import { Icon } from "./icons.tsx";
import { toVisibleText, UserText } from "./user-text.tsx";

interface Link {
  readonly href: string;
  readonly label: string;
  /**
   * Whether this tab is highlighted as the current one. By default, that is the tab whose `href` is the current path. Breadcrumb links
   * ignore this field.
   */
  readonly isCurrent?: boolean;
}

interface PageHeaderProps {
  title: string;
  description?: ComponentChildren;
  /** The breadcrumbs: links to the parent pages of this page. */
  crumbs?: readonly Link[];
  badges?: ComponentChildren;
  actions?: ComponentChildren;
  tabs?: readonly Link[];
}

export function useTitle(title: string): void {
  useEffect(() => {
    document.title = `${toVisibleText(title)} · Weir`;
  }, [title]);
}

export function PageHeader({ title, description, crumbs, badges, actions, tabs }: PageHeaderProps) {
  const path = usePath();
  const current = tabs?.find((tab) => tab.isCurrent ?? tab.href === path);
  useTitle(current === undefined ? title : `${title} · ${current.label}`);
  return (
    <div class="page-header">
      {crumbs && (
        <nav class="crumbs" aria-label="Breadcrumbs">
          {crumbs.map(({ href, label }) => (
            <span key={href}>
              <a href={href}>{label}</a>
              <Icon name="right" />
            </span>
          ))}
        </nav>
      )}
      <div class="page-title">
        <div>
          <div class="row">
            <h1>
              <UserText text={title} />
            </h1>
            {badges}
          </div>
          {description && <p class="muted">{description}</p>}
        </div>
        {actions && <div class="row">{actions}</div>}
      </div>
      {tabs && (
        <nav class="tabs" aria-label="Views">
          {tabs.map((tab) => (
            <a key={tab.href} href={tab.href} aria-current={tab === current ? "page" : undefined}>
              {tab.label}
            </a>
          ))}
        </nav>
      )}
    </div>
  );
}
