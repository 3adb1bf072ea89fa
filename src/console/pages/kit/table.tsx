/** Tables. The broker searches, sorts and paginates a list, and the page's URL stores the search text, the order and the page number. */

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { Button } from "./buttons.tsx";
import { formatInteger } from "./format.ts";
import { type Loaded, useQuery } from "./hooks.ts";
import { Icon } from "./icons.tsx";
import { Await } from "./states.tsx";
import type { Query } from "./urls.ts";

export interface Column<Row> {
  /** The column's heading. It is empty for a column of buttons. */
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** The value of the API's `sort` parameter for this column. Without it, the column cannot be sorted. */
  readonly sort?: string;
  /** If true, the column is aligned to the right, and the first click sorts it in descending order. */
  readonly numeric?: boolean;
  /** If true, the column is shown only on wide screens. */
  readonly wide?: boolean;
}

export interface Sorting {
  readonly sort: string;
  readonly order: "asc" | "desc";
  readonly setSort: (sort: string, order: "asc" | "desc") => void;
}

export interface Paging {
  readonly skip: number;
  readonly limit: number;
  readonly setSkip: (skip: number) => void;
}

export interface List extends Sorting, Paging {
  readonly search: string;
  readonly setSearch: (search: string) => void;
  /** The query parameters for the API request. They lack `sort` and `order` if the list has no default sort. */
  readonly query: Query;
}

export function useList({ sort = "", order = "asc", limit = 50 }: { sort?: string; order?: "asc" | "desc"; limit?: number } = {}): List {
  const [state, change] = useQuery({ search: "", sort, order: order as string, page: "1" });
  const skip = (Math.max(1, Number.parseInt(state.page, 10) || 1) - 1) * limit;
  const query = { search: state.search, sort: state.sort, order: state.order === "desc" ? "desc" : "asc", skip, limit } as const;
  return {
    ...query,
    query: sort === "" ? { search: state.search, skip, limit } : query,
    setSearch: (search) => change({ search, page: "1" }),
    setSort: (sort, order) => change({ sort, order, page: "1" }),
    setSkip: (skip) => change({ page: String(Math.floor(skip / limit) + 1) }, { push: true }),
  };
}

function classOf<Row>({ title, numeric, wide }: Column<Row>): string {
  return [numeric && "numeric", wide && "wide", title === "" && "actions"].filter(Boolean).join(" ");
}

function Heading<Row>({ column, sorting }: { column: Column<Row>; sorting: Sorting | undefined }) {
  const { title, sort, numeric } = column;
  if (sort === undefined || sorting === undefined) {
    return (
      <th scope="col" class={classOf(column)}>
        {title || <span class="visually-hidden">Actions</span>}
      </th>
    );
  }
  const isSorted = sorting.sort === sort;
  const isDown = isSorted ? sorting.order === "desc" : numeric;
  return (
    <th scope="col" class={classOf(column)} aria-sort={isSorted ? (isDown ? "descending" : "ascending") : undefined}>
      <button type="button" onClick={() => sorting.setSort(sort, (isSorted ? !isDown : isDown) ? "desc" : "asc")}>
        {title}
        <Icon name={isDown ? "down" : "up"} />
      </button>
    </th>
  );
}

interface TableProps<Row> {
  /** The table's name for screen readers. It must be unique within a page. */
  label: string;
  columns: readonly Column<Row>[];
  rows: readonly Row[];
  rowKey: (row: Row) => string | number;
  sorting?: Sorting;
  /** What is shown instead of the table if there are no rows. */
  empty?: ComponentChildren;
}

/**
 * A hook that switches a table that is too wide to a stacked layout. That layout shows each row as a block, with the column's title above
 * each cell. The table stays stacked until the window's width changes.
 */
function useStacking() {
  const frame = useRef<HTMLDivElement>(null);
  const stackIfTooWide = () => {
    if (frame.current !== null && frame.current.scrollWidth > frame.current.clientWidth) frame.current.classList.add("stacked");
  };
  useLayoutEffect(stackIfTooWide);
  useEffect(() => {
    // The table is measured again here, because inside a dialog it has no width until the dialog has opened.
    stackIfTooWide();
    let width = innerWidth;
    const measureAgain = () => {
      if (innerWidth !== width) frame.current?.classList.remove("stacked");
      width = innerWidth;
      stackIfTooWide();
    };
    addEventListener("resize", measureAgain);
    return () => removeEventListener("resize", measureAgain);
  }, []);
  return frame;
}

export function Table<Row>({ label, columns, rows, rowKey, sorting, empty }: TableProps<Row>) {
  const frame = useStacking();
  if (rows.length === 0 && empty !== undefined) return <>{empty}</>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a wide table
    <div ref={frame} class="table-scroll" tabIndex={0}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <Heading key={column.title} column={column} sorting={sorting} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={rowKey(row)}>
              {columns.map((column) => (
                <td key={column.title} class={classOf(column)} data-title={column.title || undefined}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** The buttons for the previous and the next page. It renders nothing if all rows fit on one page. */
export function Pager({ paging: { skip, limit, setSkip }, total }: { paging: Paging; total: number }) {
  if (skip === 0 && total <= limit) return null;
  const lastSkip = Math.max(0, Math.ceil(total / limit) - 1) * limit;
  const range = skip < total ? `${formatInteger(skip + 1)}–${formatInteger(Math.min(total, skip + limit))}` : "0";
  return (
    <div class="pager">
      <span class="muted" role="status">
        {range} of {formatInteger(total)}
      </span>
      <Button small icon="left" label="Previous page" disabled={skip === 0} onClick={() => setSkip(Math.min(lastSkip, skip - limit))} />
      <Button small icon="right" label="Next page" disabled={skip >= lastSkip} onClick={() => setSkip(skip + limit)} />
    </div>
  );
}

interface PagedTableProps<Row> extends Omit<TableProps<Row>, "rows" | "sorting"> {
  loaded: Loaded<{ readonly items: readonly Row[]; readonly total: number }>;
  list: List;
}

/** Shows one page of a paginated list from the API as a table, with buttons for the previous and the next page. */
export function PagedTable<Row>({ loaded, list, ...table }: PagedTableProps<Row>) {
  return (
    <Await loaded={loaded}>
      {({ items, total }) => (
        <>
          <Table {...table} rows={items} sorting={list} />
          <Pager paging={list} total={total} />
        </>
      )}
    </Await>
  );
}
