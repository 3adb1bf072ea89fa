/** The console page of one schema subject. It shows one version or the diff of two versions, and the subject's references and settings. */
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { SchemaDiff, SchemaVersion, Setting, SubjectDetail } from "../../api/schemas/subject-schemas.ts";
import {
  Await,
  api,
  Badge,
  Button,
  Card,
  CopyButton,
  formatCount,
  formatSchemaType,
  IconButton,
  LinkButton,
  type Loaded,
  PageHeader,
  Select,
  subjectUrl,
  topicUrl,
  UserText,
  useApi,
  useLoad,
  useNavigate,
  useQuery,
} from "../kit/kit.ts";
import { DeleteDialog, type Deletion } from "./delete-dialog.tsx";
import { RegisterDialog } from "./register-dialog.tsx";
import { isReadOnly, subjectPath } from "./registry.ts";
import { SchemaLines } from "./schema-lines.tsx";
import { LEVEL_HINTS, MODE_HINTS, SettingsDialog } from "./settings-dialog.tsx";
import { StateNotice } from "./state-notice.tsx";
import "./schemas.css";

export const CRUMBS = [{ href: "/schemas", label: "Schemas" }];

export function SubjectPage({ subject = "" }: { subject?: string }) {
  const loaded = useApi<SubjectDetail>(subjectPath(subject));
  if (loaded.data !== undefined) return <Await loaded={loaded}>{(detail) => <Subject detail={detail} reload={loaded.reload} />}</Await>;
  return (
    <>
      <PageHeader title={subject} crumbs={CRUMBS} />
      <Card>
        <Await loaded={loaded}>{() => null}</Await>
      </Card>
    </>
  );
}

function Subject({ detail, reload }: { detail: SubjectDetail; reload: () => void }) {
  const { subject, state, versions, level, mode, topic, allowed } = detail;
  const [view, setView] = useQuery({ version: "", compare: "" });
  const [dialog, setDialog] = useState<"register" | "settings" | Deletion>();
  const navigate = useNavigate();
  const latest = versions.findLast(({ isDeleted }) => !isDeleted);
  const version = view.version || `${(latest ?? versions.at(-1))?.version}`;
  const chosen = versions.find((each) => `${each.version}` === version);
  const path = `${subjectPath(subject)}/versions/${encodeURIComponent(version)}`;
  const schema = useLoad((signal) => api<SchemaVersion>(path, { signal }), [path]);
  const shown = `${schema.data?.version}` === version ? schema.data : undefined;
  const isWritable = state === "writable" && !isReadOnly(mode.value);
  const mayDelete = isWritable && allowed.delete;
  const close = () => setDialog(undefined);
  const toOption = (each: SubjectDetail["versions"][number], prefix: string) =>
    [`${each.version}`, `${prefix} ${each.version}${each.isDeleted ? " (deleted)" : each === latest ? " (latest)" : ""}`] as const;
  const afterDeletion = ({ version: deleted, isPermanent }: Deletion) => {
    if (isPermanent && (deleted === undefined || versions.length === 1)) return navigate("/schemas", true);
    setView({ version: isPermanent ? "" : `${deleted ?? ""}`, compare: "" });
    reload();
  };

  const actions = (
    <>
      {topic !== null && (
        <LinkButton icon="topics" href={`${topicUrl(topic)}/messages`}>
          Its topic
        </LinkButton>
      )}
      {mayDelete && (
        <Button icon="trash" onClick={() => setDialog({ version: undefined, isPermanent: latest === undefined })}>
          {latest === undefined ? "Delete permanently" : "Delete"}
        </Button>
      )}
      {isWritable && allowed.register && (
        <Button kind="primary" icon="plus" disabled={shown === undefined} onClick={() => setDialog("register")}>
          New version
        </Button>
      )}
    </>
  );
  const changeSettings = state === "writable" && allowed.configure && (
    <Button small icon="edit" onClick={() => setDialog("settings")}>
      Change
    </Button>
  );
  return (
    <>
      <PageHeader
        title={subject}
        crumbs={CRUMBS}
        badges={latest === undefined && <Badge tone="warning">Deleted</Badge>}
        actions={actions}
      />
      <StateNotice state={state} />
      <div class="schemas-layout">
        <Card flush>
          <div class="toolbar">
            <Select<string>
              label="Version"
              hideLabel
              value={version}
              onChange={(next) => setView({ version: next, compare: next === view.compare ? "" : view.compare }, { push: true })}
              options={versions.toReversed().map((each) => toOption(each, "Version"))}
            />
            {versions.length > 1 && (
              <Select<string>
                label="Compare with"
                hideLabel
                value={view.compare}
                onChange={(compare) => setView({ compare }, { push: true })}
                options={[
                  ["", "No comparison"],
                  ...versions.toReversed().flatMap((each) => (each === chosen ? [] : [toOption(each, "Compared with")])),
                ]}
              />
            )}
            <span class="row grow schemas-about">
              {shown && <Badge tone="info">{formatSchemaType(shown.type)}</Badge>}
              {shown && <span class="muted nowrap">Id {shown.id}</span>}
              {shown && <CopyButton text={shown.text} label="Copy the schema" />}
              {chosen && mayDelete && (
                <IconButton
                  icon="trash"
                  label={`Delete version ${version}${chosen.isDeleted ? " permanently" : ""}`}
                  onClick={() => setDialog({ version: chosen.version, isPermanent: chosen.isDeleted })}
                />
              )}
            </span>
          </div>
          {view.compare === "" ? (
            <Text key={version} loaded={{ ...schema, data: shown }} />
          ) : (
            <Difference key={`${view.compare} ${version}`} subject={subject} versions={[view.compare, version]} />
          )}
        </Card>
        <div class="stack">
          <Card title="Settings" actions={changeSettings}>
            <dl class="schemas-settings">
              <SettingView name="Compatibility" setting={level} hint={LEVEL_HINTS[level.value]} />
              {state === "writable" && <SettingView name="Mode" setting={mode} hint={MODE_HINTS[mode.value]} />}
            </dl>
          </Card>
          {shown && <Links title="References" none="This version refers to no other schema." places={shown.references} />}
          {shown && (
            <Links title="Referenced by" none={shown.hasMoreReferrers ? "" : "No schema refers to this version."} places={shown.referrers}>
              {shown.hasMoreReferrers && <p class="muted small">Further schemas refer to this version.</p>}
            </Links>
          )}
        </div>
      </div>
      {dialog === "register" && (
        <RegisterDialog
          subject={subject}
          from={shown}
          onRegistered={(_subject, registered) => {
            setView({ version: `${registered}`, compare: "" }, { push: true });
            reload();
          }}
          onClose={close}
        />
      )}
      {dialog === "settings" && <SettingsDialog subject={subject} level={level} mode={mode} onDone={reload} onClose={close} />}
      {typeof dialog === "object" && <DeleteDialog {...dialog} subject={subject} onDone={() => afterDeletion(dialog)} onClose={close} />}
    </>
  );
}

function Text({ loaded }: { loaded: Loaded<SchemaVersion> }) {
  const text = loaded.data?.text ?? "";
  const lines = useMemo(() => text.split("\n").map((line) => ({ kind: "same", text: line }) as const), [text]);
  return <Await loaded={loaded}>{() => <SchemaLines label="Schema" lines={lines} />}</Await>;
}

/** Shows the diff of two versions. It always goes from the older to the newer one, whichever the user chose first. */
function Difference({ subject, versions }: { subject: string; versions: readonly string[] }) {
  const [from, to] = versions.toSorted((left, right) => Number(left) - Number(right));
  const diff = useApi<SchemaDiff>(`${subjectPath(subject)}/diff`, { query: { from, to } });
  return (
    <Await loaded={diff}>
      {({ lines }) => {
        const count = (wanted: string) => lines.filter(({ kind }) => kind === wanted).length;
        const changes = `${formatCount(count("added"), "line")} added, ${formatCount(count("removed"), "line")} removed`;
        return (
          <>
            <p class="toolbar muted" role="status">
              From version {from} to version {to}: {count("same") === lines.length ? "the text is the same" : changes}
            </p>
            <SchemaLines label="Difference" lines={lines} isDiff />
          </>
        );
      }}
    </Await>
  );
}

function SettingView({ name, setting, hint }: { name: string; setting: Setting; hint: string | undefined }) {
  return (
    <div>
      <dt class="muted small">{name}</dt>
      <dd class="row">
        <span class="strong">{setting.value}</span>
        {!setting.isOwn && <Badge>Inherited</Badge>}
      </dd>
      <dd class="muted small">{hint}</dd>
    </div>
  );
}

interface LinksProps {
  title: string;
  none: string;
  places: readonly { subject: string; version: number; name?: string }[];
  children?: ComponentChildren;
}

export function Links({ title, none, places, children }: LinksProps) {
  return (
    <Card title={title}>
      {places.length === 0 ? (
        <p class="muted">{none}</p>
      ) : (
        <ul class="schemas-links">
          {places.map(({ subject, version, name }) => (
            <li>
              <a href={subjectUrl(subject, version > 0 ? version : undefined)}>
                <UserText text={subject} />
              </a>{" "}
              <span class="muted nowrap">{version > 0 ? `version ${version}` : "latest version"}</span>
              {name !== undefined && (
                <p class="muted small">
                  as <UserText text={name} mono />
                </p>
              )}
            </li>
          ))}
        </ul>
      )}
      {children}
    </Card>
  );
}
