/** The page "Schemas". */
import { useState } from "preact/hooks";
import type { SubjectList, SubjectRow } from "../../api/schemas/subject-schemas.ts";
import {
  Badge,
  Button,
  Card,
  Checkbox,
  type Column,
  Empty,
  formatCount,
  formatSchemaType,
  IconButton,
  isAllowed,
  NameLink,
  PagedTable,
  PageHeader,
  SearchField,
  subjectUrl,
  toBrowserUrl,
  UNKNOWN,
  UserText,
  useApi,
  useList,
  useNavigate,
  useQuery,
} from "../kit/kit.ts";
import { RegisterDialog } from "./register-dialog.tsx";
import { SettingsDialog } from "./settings-dialog.tsx";
import { StateNotice } from "./state-notice.tsx";
import "./schemas.css";

const COLUMNS: readonly Column<SubjectRow>[] = [
  {
    title: "Subject",
    cell: ({ subject }) => <NameLink href={subjectUrl(subject)} text={subject} truncate />,
  },
  { title: "Type", cell: ({ latest }) => (latest === null ? UNKNOWN : <Badge>{formatSchemaType(latest.type)}</Badge>) },
  { title: "Version", numeric: true, cell: ({ latest }) => latest?.version ?? UNKNOWN },
  { title: "Id", numeric: true, wide: true, cell: ({ latest }) => latest?.id ?? UNKNOWN },
  { title: "Compatibility", wide: true, cell: ({ level }) => <span class="muted small">{level ?? UNKNOWN}</span> },
];

export function SubjectsPage() {
  const list = useList();
  const [{ topic, deleted }, change] = useQuery({ topic: "", deleted: "false", page: "1" });
  const [dialog, setDialog] = useState<"register" | "settings">();
  const navigate = useNavigate();
  const subjects = useApi<SubjectList>("/subjects", { query: { ...list.query, topic, deleted } });
  const { data } = subjects;
  const isWritable = data?.state === "writable";
  const close = () => setDialog(undefined);

  const describeEmpty = () => {
    if (data?.total) return <Empty icon="schemas" title="The list ends before this page" />;
    if (list.search !== "") {
      const clear = <Button onClick={() => list.setSearch("")}>Clear the search</Button>;
      return <Empty icon="search" title="No subject has this in its name" action={clear} />;
    }
    if (deleted === "true") return <Empty icon="trash" title="No deleted subjects" />;
    const first = isWritable && isAllowed("writeTopics") && (
      <Button onClick={() => setDialog("register")}>Register the first schema</Button>
    );
    return (
      <Empty icon="schemas" title={topic === "" ? "No subjects to show" : "This topic has no subjects"} action={first}>
        A subject holds the versions of one schema. Serializers register theirs by themselves, with <code>schema.registry.url</code> set to{" "}
        <UserText text={toBrowserUrl("/registry")} mono />
      </Empty>
    );
  };

  return (
    <>
      <PageHeader
        title="Schemas"
        description={
          data && `The default compatibility is ${data.level}${data.mode === "READWRITE" ? "" : `, and the mode is ${data.mode}`}.`
        }
        actions={
          isWritable && (
            <>
              {data.allowed.configure && (
                <Button icon="edit" onClick={() => setDialog("settings")}>
                  Defaults
                </Button>
              )}
              {isAllowed("writeTopics") && (
                <Button kind="primary" icon="plus" onClick={() => setDialog("register")}>
                  Register a schema
                </Button>
              )}
            </>
          )
        }
      />
      <StateNotice state={data?.state} />
      <Card flush>
        <div class="toolbar">
          <SearchField label="Search subjects" value={list.search} onChange={list.setSearch} />
          <Checkbox label="Deleted subjects" value={deleted === "true"} onChange={(is) => change({ deleted: String(is), page: "1" })} />
          {topic !== "" && (
            <span class="row">
              <span>
                For the topic <UserText text={topic} mono />
              </span>
              <IconButton icon="close" label="Show the subjects of all topics" onClick={() => change({ topic: "" })} />
            </span>
          )}
          <span class="muted schemas-count" role="status">
            {data && formatCount(data.total, "subject")}
          </span>
        </div>
        <PagedTable
          loaded={subjects}
          list={list}
          label="Subjects"
          columns={COLUMNS}
          rowKey={(row) => row.subject}
          empty={describeEmpty()}
        />
      </Card>
      {dialog === "register" && (
        <RegisterDialog
          subject={topic && `${topic}-value`}
          onRegistered={(subject, version) => navigate(subjectUrl(subject, version))}
          onClose={close}
        />
      )}
      {dialog === "settings" && data && (
        <SettingsDialog
          subject=""
          level={{ value: data.level, isOwn: true }}
          mode={{ value: data.mode, isOwn: true }}
          onDone={subjects.reload}
          onClose={close}
        />
      )}
    </>
  );
}
