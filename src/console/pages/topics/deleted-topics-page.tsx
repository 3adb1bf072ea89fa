/** The view "Deleted topics", and what other dialogs need to know about undeletion. */
import { useState } from "preact/hooks";
import type { CreatedTopic, DeletedTopicList, DeletedTopicRow, Undeletion } from "../../api/topics/topic-schemas.ts";
import {
  api,
  Badge,
  Button,
  Card,
  Checkbox,
  type Column,
  ConfirmDialog,
  Empty,
  explainPrefix,
  FormDialog,
  formatBytes,
  formatDuration,
  formatInteger,
  formatTime,
  isAllowed,
  PagedTable,
  PageHeader,
  SearchField,
  TextField,
  toast,
  topicUrl,
  toStoredName,
  UserText,
  useApi,
  useList,
  useNavigate,
} from "../kit/kit.ts";
import { useFieldErrors } from "./field-errors.ts";
import { reportDone } from "./notices.tsx";

const PATH = "/deleted-topics";
const REFRESH_MS = 5000;

const pathOf = ({ name, id }: DeletedTopicRow): string => `${PATH}/${encodeURIComponent(name)}/${id}`;

/** Returns how long the cluster keeps a deleted topic for undeletion (`undeleteMs`). It is undefined until it is loaded. */
export function useUndo(): Partial<Pick<DeletedTopicList, "undeleteMs">> {
  return useApi<DeletedTopicList>(PATH, { query: { limit: 1 } }).data ?? {};
}

interface DialogProps {
  row: DeletedTopicRow;
  onClose: () => void;
}

function UndeleteDialog({ row, onClose }: DialogProps) {
  const isRetention = row.cause === "retention";
  const [name, setName] = useState(isRetention ? `${row.name}-restored` : row.name);
  const [keepsAll, setKeepsAll] = useState(false);
  const [replace, setReplace] = useState(false);
  const errors = useFieldErrors();
  const navigate = useNavigate();
  const undelete = () =>
    errors.submit(["name"], async () => {
      const body: Undeletion = {
        name: toStoredName(name),
        replace,
        settings: keepsAll ? { "retention.ms": "-1", "retention.bytes": "-1" } : {},
      };
      const created = await api<CreatedTopic>(`${pathOf(row)}/undelete`, { body });
      reportDone(`Undeleted ${row.name} as ${created.name}`, created);
      navigate(topicUrl(created.name));
    });
  return (
    <FormDialog title={`Undelete ${row.name}`} submitLabel="Undelete" onSubmit={undelete} onClose={onClose}>
      <p class="muted">
        The topic comes back as it was at {formatTime(row.deletedAtMs)}, with {isRetention ? "its former retention" : "its settings"} and a
        new id. {isRetention ? "Records that were not uploaded by then are missing." : "Groups continue at their committed offsets."}
      </p>
      <TextField label="Name" hint={explainPrefix(name)} value={name} onChange={setName} error={errors.at("name")} required mono />
      <Checkbox label="Turn retention off" value={keepsAll} onChange={setKeepsAll} />
      <Checkbox label="Replace a live topic of this name" value={replace} onChange={setReplace} />
    </FormDialog>
  );
}

function PurgeDialog({ row, onClose, onDone }: DialogProps & { onDone: () => void }) {
  const purge = async () => {
    await api(pathOf(row), { method: "DELETE", query: { acceptDataLoss: row.holdsTableRows === true } });
    toast(`Purged ${row.name}`);
    onDone();
  };
  return (
    <ConfirmDialog title={`Purge ${row.name}`} confirmLabel="Purge" typeToConfirm={row.name} onConfirm={purge} onClose={onClose}>
      <p>
        This removes the records that are kept since {formatTime(row.deletedAtMs)}. It cannot be undone. A live topic of this name stays.
      </p>
      {row.holdsTableRows && <p>Its table is dropped too, and has rows that cannot be rebuilt.</p>}
    </ConfirmDialog>
  );
}

type Action = "undelete" | "purge";

function makeColumns(open: (action: Action, row: DeletedTopicRow) => void): readonly Column<DeletedTopicRow>[] {
  const button = (action: Action, text: string, row: DeletedTopicRow) =>
    row.allowed[action] &&
    (action !== "undelete" || isAllowed("createTopics")) && (
      <Button small label={`${text} ${row.name}`} onClick={() => open(action, row)}>
        {text}
      </Button>
    );
  return [
    {
      title: "Name",
      cell: ({ name, cause }) => (
        <div class="row">
          <UserText text={name} truncate />
          {cause === "retention" && <Badge>Shorter retention</Badge>}
        </div>
      ),
    },
    { title: "Partitions", numeric: true, wide: true, cell: (row) => formatInteger(row.partitions) },
    { title: "Size", numeric: true, wide: true, cell: (row) => formatBytes(row.sizeBytes) },
    { title: "Deleted", cell: (row) => formatTime(row.deletedAtMs) },
    { title: "Kept until", wide: true, cell: (row) => (row.holdsTableRows ? "Its table is dropped" : formatTime(row.expiresAtMs)) },
    {
      title: "Actions",
      cell: (row) => (
        <div class="row">
          {button("undelete", "Undelete", row)}
          {button("purge", "Purge", row)}
        </div>
      ),
    },
  ];
}

export function DeletedTopicsPage() {
  const list = useList();
  const deleted = useApi<DeletedTopicList>(PATH, { query: list.query, refreshMs: REFRESH_MS });
  const [dialog, setDialog] = useState<{ action: Action; row: DeletedTopicRow }>();
  const close = () => setDialog(undefined);
  return (
    <>
      <PageHeader title="Deleted topics" crumbs={[{ label: "Topics", href: "/topics" }]} />
      <Card flush>
        <div class="toolbar">
          <SearchField label="Search deleted topics" value={list.search} onChange={list.setSearch} />
        </div>
        <PagedTable
          loaded={deleted}
          list={list}
          label="Deleted topics"
          columns={makeColumns((action, row) => setDialog({ action, row }))}
          rowKey={(row) => row.id}
          empty={
            <Empty icon="trash" title="Nothing to undelete">
              {deleted.data?.obstacle ?? `A deleted topic is kept for ${formatDuration(deleted.data?.undeleteMs)}.`}
            </Empty>
          }
        />
      </Card>
      {dialog?.action === "undelete" && <UndeleteDialog row={dialog.row} onClose={close} />}
      {dialog?.action === "purge" && <PurgeDialog row={dialog.row} onClose={close} onDone={deleted.reload} />}
    </>
  );
}
