/** Changes the compatibility level and the mode of a subject, or of the whole registry. */
import { useState } from "preact/hooks";
import type { Setting } from "../../api/schemas/subject-schemas.ts";
import { FormDialog, Select, toast } from "../kit/kit.ts";
import { askRegistry, isReadOnly, toSegment } from "./registry.ts";

export const LEVEL_HINTS: Readonly<Record<string, string>> = {
  BACKWARD: "A new schema must read the records of the latest version. Upgrade consumers first.",
  BACKWARD_TRANSITIVE: "A new schema must read the records of all versions. Upgrade consumers first.",
  FORWARD: "The latest version must read the records of a new schema. Upgrade producers first.",
  FORWARD_TRANSITIVE: "All versions must read the records of a new schema. Upgrade producers first.",
  FULL: "A new schema and the latest version must read each other's records.",
  FULL_TRANSITIVE: "A new schema and all versions must read each other's records.",
  NONE: "Any new schema is accepted.",
};

export const MODE_HINTS: Readonly<Record<string, string>> = {
  READWRITE: "Schemas can be registered and deleted.",
  READONLY: "Nothing can be registered or deleted.",
  READONLY_OVERRIDE: "As READONLY. Set for the whole registry, it overrides the modes of subjects.",
  IMPORT: "Schemas are registered with the ids that they had in another registry, and are not checked.",
};

const INHERITED_HINT = "It follows the default of the registry.";

interface SettingsDialogProps {
  /** The subject whose settings are changed, or "" for the defaults of the whole registry. */
  subject: string;
  level: Setting;
  mode: Setting;
  onDone: () => void;
  onClose: () => void;
}

/** Returns the dropdown's value for a setting, which is "" if the setting is inherited. */
const toChoice = ({ value, isOwn }: Setting): string => (isOwn ? value : "");

export function SettingsDialog({ subject, onDone, onClose, ...old }: SettingsDialogProps) {
  const [level, setLevel] = useState(toChoice(old.level));
  const [mode, setMode] = useState(toChoice(old.mode));
  const inherit = subject === "" ? [] : [["", "Inherited"] as const];
  const save = async () => {
    const scope = subject === "" ? "" : `/${toSegment(subject)}`;
    const send = (path: string, choice: string, body: object) =>
      askRegistry(path + scope, choice === "" ? { method: "DELETE" } : { method: "PUT", body });
    const saveLevel = async () => level !== toChoice(old.level) && (await send("/config", level, { compatibility: level }));
    const saveMode = async () => mode !== toChoice(old.mode) && (await send("/mode", mode, { mode }));
    try {
      // The order matters, because the registry rejects a change of the compatibility level while the mode is read-only.
      for (const step of isReadOnly(old.mode.value) ? [saveMode, saveLevel] : [saveLevel, saveMode]) await step();
    } finally {
      onDone();
    }
    toast("Saved");
  };
  return (
    <FormDialog
      title={subject === "" ? "Defaults of the registry" : `Settings of ${subject}`}
      submitLabel="Save"
      onSubmit={save}
      onClose={onClose}
    >
      <Select<string>
        label="Compatibility"
        value={level}
        onChange={setLevel}
        options={[...inherit, ...Object.keys(LEVEL_HINTS)]}
        hint={LEVEL_HINTS[level] ?? INHERITED_HINT}
      />
      <Select<string>
        label="Mode"
        value={mode}
        onChange={setMode}
        options={[...inherit, ...Object.keys(MODE_HINTS)]}
        hint={MODE_HINTS[mode] ?? INHERITED_HINT}
      />
    </FormDialog>
  );
}
