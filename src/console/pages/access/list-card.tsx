/** The parts that all lists on the console's page "Access" have in common: a search, a paged table, and a button that adds a row. */
import type { ComponentChildren } from "preact";
import type { AccessRules } from "../../api/permissions/permission-schemas.ts";
import { Button, Card, type Column, Empty, PagedTable, type Query, SearchField, useApi, useList } from "../kit/kit.ts";

export interface SectionProps {
  rules: AccessRules;
  /** Called after a change that may have affected the user's own permissions. */
  onPermissionsChange: () => void;
}

/**
 * Loads one page of a list, and refreshes it. The returned `reload` is meant for after a change of ACLs, so it also calls
 * `onPermissionsChange`.
 */
export function useRows<Row>(path: string, onPermissionsChange?: () => void, filters: Query = {}) {
  const list = useList();
  const loaded = useApi<{ items: Row[]; total: number }>(path, { query: { ...list.query, ...filters }, refreshMs: 10_000 });
  const reload = () => {
    loaded.reload();
    onPermissionsChange?.();
  };
  return { list, loaded, reload, isFiltered: list.skip > 0 || [list.search, ...Object.values(filters)].some(Boolean) };
}

interface ListCardProps<Row> {
  /** The plural noun for the rows, such as "users". */
  things: string;
  rows: ReturnType<typeof useRows<Row>>;
  columns: readonly Column<Row>[];
  /** The button that adds a row, or false if the user may not add one. */
  add: { label: string; onClick: () => void } | false;
  filters?: ComponentChildren;
  /** The explanation that is shown while the list is empty. */
  children: ComponentChildren;
}

export function ListCard<Row>({ things, rows: { list, loaded, isFiltered }, columns, add, filters, children }: ListCardProps<Row>) {
  const empty = isFiltered ? (
    <Empty icon="search" title={`No ${things} match`} />
  ) : (
    <Empty icon="access" title={`No ${things} yet`}>
      {children}
    </Empty>
  );
  const actions = (
    <>
      <SearchField label={`Search ${things}`} value={list.search} onChange={list.setSearch} />
      {filters}
      <span class="grow" />
      {add && (
        <Button kind="primary" icon="plus" onClick={add.onClick}>
          {add.label}
        </Button>
      )}
    </>
  );
  return (
    <Card flush actions={actions}>
      <PagedTable loaded={loaded} list={list} label={things} columns={columns} rowKey={(row) => JSON.stringify(row)} empty={empty} />
    </Card>
  );
}
