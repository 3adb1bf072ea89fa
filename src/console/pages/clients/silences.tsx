/**
 * The console's controls that silence a finding (a detected problem), so that brokers no longer report it, and the list of silenced
 * findings. Both are shown only to a user who may change the cluster's settings.
 */
import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import type { Attention } from "../../../client/admin/result-schemas.ts";
import { isFindingCode } from "../../../config/findings/finding-codes.ts";
import type { Silence, SilenceList } from "../../api/clients/client-schemas.ts";
import {
  api,
  Button,
  Card,
  DialogButton,
  ErrorNotice,
  FormDialog,
  isAllowed,
  Select,
  toast,
  toVisibleText,
  UserText,
  useAction,
  useLoad,
} from "../kit/kit.ts";
import "../overview/overview.css";
import "./clients.css";

const PATH = "/findings/silences";
const REFRESH_MS = 30_000;

/** Counts how often this browser tab has silenced a finding or ended a silence. Each increment reloads the list of silenced findings. */
const changes = signal(0);

function listChoices({ code, group, applications = [] }: Attention): Silence[] {
  if (!isFindingCode(code)) return [];
  const clientIds = new Set(applications.flatMap(({ clientId }) => clientId ?? []));
  return [
    ...(group === undefined ? [] : [{ code, scope: "group", name: group } as const]),
    ...Array.from(clientIds, (name) => ({ code, scope: "application", name }) as const),
  ];
}

function SilenceDialog({ choices, onClose }: { choices: readonly Silence[]; onClose: () => void }) {
  // The dialog offers to silence the finding for its consumer group or for one of its applications. These choices are fixed when the dialog
  // opens, although the page behind it keeps refreshing.
  const [offered] = useState(choices);
  const [chosen, setChosen] = useState("0");
  const silence = offered[Number(chosen)]!;
  const submit = async () => {
    await api(PATH, { body: silence });
    changes.value++;
    toast("Silenced. The finding goes at the next refresh");
  };
  const options = offered.map(
    ({ scope, name }, at) => [String(at), `${scope === "group" ? "Group" : "Application"} ${toVisibleText(name)}`] as const,
  );
  return (
    <FormDialog title={`Silence ${silence.code}?`} submitLabel="Silence" onSubmit={submit} onClose={onClose}>
      <Select label="For" value={chosen} onChange={setChosen} options={options} />
      <p>
        Brokers no longer report findings with this code for it, and its alert stays quiet.
        {silence.scope === "application" && " That applies to this client id of every user."} You can undo it on the Clients page.
      </p>
    </FormDialog>
  );
}

export function SilenceButton({ finding }: { finding: Attention }) {
  const choices = listChoices(finding);
  if (choices.length === 0 || !isAllowed("silenceFindings")) return null;
  return (
    <DialogButton small dialog={(onClose) => <SilenceDialog choices={choices} onClose={onClose} />}>
      Silence
    </DialogButton>
  );
}

function SilenceRow({ silence }: { silence: Silence }) {
  const action = useAction();
  const remove = async () => {
    await api(`${PATH}/remove`, { body: silence });
    changes.value++;
  };
  return (
    <li>
      <div class="grow">
        <code>{silence.code}</code> for {silence.scope} <UserText text={silence.name} mono />
        <ErrorNotice error={action.error} />
      </div>
      <Button small busy={action.isBusy} onClick={() => action.run(remove)}>
        Report again
      </Button>
    </li>
  );
}

function LoadedSilences() {
  const { data } = useLoad((signal) => api<SilenceList>(PATH, { signal }), [changes.value], REFRESH_MS);
  if (data === undefined || data.items.length === 0) return null;
  return (
    <Card flush title="Silenced findings">
      <ul class="overview-attention clients-silences" aria-label="Silenced findings">
        {data.items.map((silence) => (
          <SilenceRow key={JSON.stringify(silence)} silence={silence} />
        ))}
      </ul>
    </Card>
  );
}

export const SilencesCard = () => (isAllowed("silenceFindings") ? <LoadedSilences /> : null);
