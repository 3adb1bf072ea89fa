/** The dialog that creates a topic. A field that is left empty gets the broker's default. */

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { findUnit, parseAmount } from "../../../base/units.ts";
import { findMissingPolicy } from "../../../config/topics/cleanup-policy.ts";
import type { CreatedTopic, NewTopic, SettingKinds } from "../../api/topics/topic-schemas.ts";
import { api, Button, explainPrefix, FormDialog, Select, TextField, topicUrl, toStoredName, useApi, useNavigate } from "../kit/kit.ts";
import { type FieldErrors, invalidField, useFieldErrors } from "./field-errors.ts";
import { reportDone } from "./notices.tsx";
import { explainValue } from "./setting-values.ts";

const NO_LIMIT = "no limit";
const DEFAULT = "Broker's default";

const AMOUNTS = [
  { setting: "retention.ms", label: "Keep records for", unit: "days", units: ["minutes", "hours", "days", NO_LIMIT] },
  { setting: "retention.bytes", label: "Keep in each partition", unit: "GB", units: ["MB", "GB", "TB", NO_LIMIT] },
  { setting: "max.message.bytes", label: "Largest batch", unit: "MB", units: ["kB", "MB"] },
];

const POLICIES = [
  ["", DEFAULT],
  ["delete", "Delete old records"],
  ["compact", "Keep the newest of each key"],
  ["compact,delete", "Both"],
] as const;

type Amount = (typeof AMOUNTS)[number] & { readonly amount: string };

interface Other {
  readonly key: number;
  readonly name: string;
  readonly value: string;
}

/** Returns whether the user has typed a unit, as in "3 days". That takes priority over the unit in the dropdown. */
const hasUnit = (amount: string): boolean => /\d\s*\p{L}/u.test(amount);
const withUnit = (amount: string, unit: string): string => (hasUnit(amount) ? amount : `${amount} ${unit}`);

function collectSettings(policy: string, amounts: readonly Amount[], others: readonly Other[]): Record<string, string> {
  const settings = new Map<string, string>(policy === "" ? [] : [["cleanup.policy", policy]]);
  for (const { setting, amount, unit } of amounts) {
    if (unit !== NO_LIMIT && amount.trim() === "") continue;
    const text = unit === NO_LIMIT ? "-1" : withUnit(amount, unit);
    const parsed = unit === NO_LIMIT ? { value: -1n } : parseAmount(text, findUnit(setting)!);
    if ("problem" in parsed) throw invalidField(`settings.${setting}`, parsed.problem);
    settings.set(setting, text);
  }
  for (const { name, value } of others) {
    if (settings.has(name.trim())) throw invalidField(`settings.${name.trim()}`, `${name.trim()} is set twice`);
    settings.set(name.trim(), value);
  }
  return Object.fromEntries(settings);
}

function AmountField({ field, onChange, error }: { field: Amount; onChange: (field: Amount) => void; error: string | undefined }) {
  const isUnlimited = field.unit === NO_LIMIT;
  const isTyped = !isUnlimited && hasUnit(field.amount);
  return (
    <div class="topics-amount">
      <TextField
        label={field.label}
        value={isUnlimited ? "" : field.amount}
        onChange={(amount) => onChange({ ...field, amount })}
        placeholder={isUnlimited ? "" : DEFAULT}
        disabled={isUnlimited}
        hint={isTyped ? explainValue(field.setting, field.amount) : field.setting}
        error={error}
      />
      <Select
        label={`Unit of ${field.setting}`}
        hideLabel
        options={isTyped ? ["as typed"] : field.units}
        value={isTyped ? "as typed" : field.unit}
        disabled={isTyped}
        onChange={(unit) => onChange({ ...field, unit })}
      />
    </div>
  );
}

function OtherSettings({ others, onChange, errors }: { others: Other[]; onChange: (others: Other[]) => void; errors: FieldErrors }) {
  const names = useApi<SettingKinds>("/topic-settings").data?.items.map(({ name }) => name) ?? [];
  const lastRow = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => lastRow.current?.querySelector("input")?.focus(), [others.length]);
  const edit = (changed: Other) => onChange(others.map((other) => (other.key === changed.key ? changed : other)));
  return (
    <>
      {others.map((other, index) => {
        const error = errors.at(`settings.${other.name.trim()}`);
        const isKnown = names.includes(other.name.trim());
        return (
          <div class="topics-other" key={other.key} ref={other === others.at(-1) ? lastRow : null}>
            <TextField
              label={`Setting ${index + 1}`}
              value={other.name}
              onChange={(name) => edit({ ...other, name })}
              suggestions={names}
              error={isKnown ? undefined : error}
              required
              mono
            />
            <TextField
              label={`Value ${index + 1}`}
              value={other.value}
              onChange={(value) => edit({ ...other, value })}
              hint={explainValue(other.name.trim(), other.value)}
              error={isKnown ? error : undefined}
              mono
            />
            <Button kind="quiet" icon="close" label={`Remove setting ${index + 1}`} onClick={() => onChange(others.toSpliced(index, 1))} />
          </div>
        );
      })}
      <div class="row">
        <Button small icon="plus" onClick={() => onChange([...others, { key: (others.at(-1)?.key ?? 0) + 1, name: "", value: "" }])}>
          Add another setting
        </Button>
      </div>
    </>
  );
}

export function CreateTopicDialog({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState("");
  const [partitions, setPartitions] = useState("");
  const [policy, setPolicy] = useState("");
  const [amounts, setAmounts] = useState<Amount[]>(AMOUNTS.map((field) => ({ ...field, amount: "" })));
  const [others, setOthers] = useState<Other[]>([]);
  const usedAmounts = amounts.filter(({ setting }) => policy === "" || findMissingPolicy(setting, policy) === undefined);
  const errors = useFieldErrors();
  const navigate = useNavigate();
  const otherNames = others.map((other) => other.name.trim());
  const shownSettings = ["cleanup.policy", ...usedAmounts.map(({ setting }) => setting), ...otherNames];
  const errorOf = (setting: string) => (otherNames.includes(setting) ? undefined : errors.at(`settings.${setting}`));
  const create = () =>
    errors.submit(["name", "partitions", ...shownSettings.map((setting) => `settings.${setting}`)], async () => {
      const settings = collectSettings(policy, usedAmounts, others);
      const body: NewTopic = { name: toStoredName(name), partitions: partitions === "" ? undefined : Number(partitions), settings };
      reportDone(`Created topic ${body.name}`, await api<CreatedTopic>("/topics", { body }));
      // The dialog is closed first, so that the browser's Back button leads to the list of topics and not to this form.
      onClose();
      navigate(topicUrl(body.name));
    });
  return (
    <FormDialog title="Create a topic" submitLabel="Create" onSubmit={create} onClose={onClose} wide>
      <TextField
        label="Name"
        value={name}
        onChange={setName}
        hint={`Letters, digits, dots, underscores and hyphens. ${explainPrefix(name) ?? ""}`.trim()}
        error={errors.at("name")}
        required
        mono
      />
      <div class="topics-grid">
        <TextField
          label="Partitions"
          type="number"
          min={1}
          value={partitions}
          onChange={setPartitions}
          placeholder={DEFAULT}
          hint="You can add more later, but remove none."
          error={errors.at("partitions")}
        />
        <Select<string>
          label="Cleanup"
          options={POLICIES}
          value={policy}
          onChange={setPolicy}
          hint="cleanup.policy"
          error={errorOf("cleanup.policy")}
        />
        {usedAmounts.map((field) => (
          <AmountField
            key={field.setting}
            field={field}
            onChange={(changed) => setAmounts(amounts.with(amounts.indexOf(field), changed))}
            error={errorOf(field.setting)}
          />
        ))}
      </div>
      <OtherSettings others={others} onChange={setOthers} errors={errors} />
    </FormDialog>
  );
}
