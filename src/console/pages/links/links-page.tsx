/** The console's list of cluster links. */
import { useState } from "preact/hooks";
import type { LinkList, LinkRow } from "../../api/links/link-schemas.ts";
import {
  Badge,
  Button,
  Card,
  type Column,
  Command,
  Empty,
  formatCount,
  formatInteger,
  linkUrl,
  NameLink,
  PagedTable,
  PageHeader,
  UserText,
  useApi,
  useList,
} from "../kit/kit.ts";
import { CreateLinkDialog } from "./create-link-dialog.tsx";
import { Copied, formatSeconds, formatSource, REFRESH_MS, StateBadge } from "./link-parts.tsx";

const COLUMNS: readonly Column<LinkRow>[] = [
  {
    title: "Link",
    cell: ({ name }) => <NameLink href={linkUrl(name)} text={name} truncate />,
  },
  { title: "Source", wide: true, cell: (row) => <UserText text={formatSource(row)} truncate mono /> },
  {
    title: "State",
    cell: ({ state, warnings }) => (
      <span class="row">
        <StateBadge state={state} />
        {warnings > 0 && <Badge tone="warning">{formatCount(warnings, "warning")}</Badge>}
      </span>
    ),
  },
  { title: "Topics", numeric: true, wide: true, cell: (row) => formatInteger(row.topics) },
  { title: "Copied", numeric: true, wide: true, cell: (row) => <Copied share={row.copiedShare} /> },
  { title: "Time left", numeric: true, wide: true, cell: (row) => formatSeconds(row.secondsLeft || null) },
  { title: "Loss window", numeric: true, cell: (row) => formatSeconds(row.lagSeconds) },
];

function NoLinks() {
  return (
    <Empty icon="links" title="No links yet">
      <div class="stack">
        <p>
          A link copies topics from Kafka or another Weir cluster with the same offsets. Use it to move in, or to protect a second region.
          Begin with a dry run, which changes nothing:
        </p>
        <Command text="weir link create old --from HOST:9092 --forward --dry-run" />
      </div>
    </Empty>
  );
}

export function LinksPage() {
  const list = useList();
  const links = useApi<LinkList>("/links", { query: { skip: list.skip, limit: list.limit }, refreshMs: REFRESH_MS });
  const [isCreating, setCreating] = useState(false);
  const create = links.data?.mayChange && (
    <Button kind="primary" icon="plus" onClick={() => setCreating(true)}>
      Create link
    </Button>
  );
  return (
    <>
      <PageHeader title="Links" description="Copies of the topics of other clusters, with the same offsets." actions={create} />
      <Card flush>
        <PagedTable
          loaded={links}
          list={list}
          label="Links"
          columns={COLUMNS}
          rowKey={({ name }) => name}
          empty={links.data?.total === 0 ? <NoLinks /> : undefined}
        />
      </Card>
      {isCreating && <CreateLinkDialog onClose={() => setCreating(false)} />}
    </>
  );
}
