/** Form fields with their labels. Each takes a `value` and reports the new one to `onChange`. */
import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import { findNameDoubt, spellName } from "../../../base/text/name-doubt.ts";
import { trimName } from "../../../base/text/typed-name.ts";
import { Icon } from "./icons.tsx";

interface FieldProps<Value> {
  label: string;
  value: Value;
  onChange: (value: Value) => void;
  hint?: ComponentChildren;
  error?: string | undefined;
  /** A warning about a value that is valid, but probably not what the user meant. */
  warning?: string | undefined;
  /** If true, the label is hidden visually, and remains only for screen readers. It is meant for fields in a toolbar. */
  hideLabel?: boolean;
  disabled?: boolean | undefined;
}

interface TextProps extends FieldProps<string> {
  placeholder?: string | undefined;
  required?: boolean;
  autoFocus?: boolean;
  mono?: boolean;
}

interface Wiring {
  id: string;
  disabled: boolean | undefined;
  "aria-describedby": string | undefined;
  "aria-invalid": true | undefined;
}

function Field({ field, children }: { field: Omit<FieldProps<unknown>, "onChange">; children: (wiring: Wiring) => ComponentChildren }) {
  const id = useId();
  const { label, hint, error, warning, hideLabel, disabled } = field;
  const note = error || warning || hint;
  return (
    <div class="field">
      <label for={id} class={hideLabel ? "visually-hidden" : undefined}>
        {label}
      </label>
      {children({ id, disabled, "aria-describedby": note ? `${id}-note` : undefined, "aria-invalid": error ? true : undefined })}
      {note && (
        <p id={`${id}-note`} class={`small ${error ? "field-error" : warning ? "field-warning" : "muted"}`}>
          {note}
        </p>
      )}
    </div>
  );
}

function textAttributes({ value, placeholder, required, autoFocus, mono }: TextProps) {
  return { value, placeholder, required, autofocus: autoFocus, class: mono ? "mono" : undefined, spellcheck: false };
}

interface InputProps extends TextProps {
  /** The input's type. For a 64-bit integer, use "text" with a `pattern`, because a number field would round it. */
  type?: "text" | "password" | "number" | "datetime-local";
  pattern?: string;
  min?: number;
  max?: number;
  step?: number | "any";
  autoComplete?: string;
  /** Values that the browser suggests while the user types. */
  suggestions?: readonly string[];
}

/** Returns a field's `warning` if one of these user, group or topic names looks like a mistake. */
export function warnOfNames(...names: readonly string[]): string | undefined {
  for (const name of names.map(trimName)) {
    const doubt = findNameDoubt(name);
    if (doubt !== undefined) return `${spellName(name)} ${doubt.text}.`;
  }
  return undefined;
}

export function TextField(props: InputProps) {
  const { type = "text", pattern, min, max, step, autoComplete = "off", suggestions } = props;
  return (
    <Field field={props}>
      {(wiring) => (
        <>
          <input
            {...wiring}
            {...textAttributes(props)}
            {...{ type: type as "text", pattern, min, max, step }}
            list={suggestions && `${wiring.id}-list`}
            autocomplete={autoComplete}
            autocapitalize="off"
            onInput={(event) => props.onChange(event.currentTarget.value)}
          />
          {suggestions && (
            <datalist id={`${wiring.id}-list`}>
              {suggestions.map((value) => (
                <option key={value} value={value} />
              ))}
            </datalist>
          )}
        </>
      )}
    </Field>
  );
}

export function TextArea(props: TextProps & { rows?: number }) {
  return (
    <Field field={props}>
      {(wiring) => (
        <textarea
          {...wiring}
          {...textAttributes(props)}
          rows={props.rows ?? 5}
          onInput={(event) => props.onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  );
}

/** The options of a select box or of radio buttons. Each is either a value that is its own label, or a pair of a value and a label. */
type Options<Value> = readonly (Value | readonly [Value, string])[];

function toPairs<Value extends string>(options: Options<Value>): (readonly [Value, string])[] {
  return options.map((option) => (typeof option === "string" ? [option, option] : option));
}

export function Select<Value extends string>(props: FieldProps<Value> & { options: Options<Value> }) {
  return (
    <Field field={props}>
      {(wiring) => (
        <select {...wiring} value={props.value} onChange={(event) => props.onChange(event.currentTarget.value as Value)}>
          {toPairs(props.options).map(([value, label]) => (
            <option key={value} value={value}>
              {label}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

/** Radio buttons for a few options, shown side by side. The group's label is only for screen readers. */
export function Segmented<Value extends string>(
  props: Pick<FieldProps<Value>, "label" | "value" | "onChange"> & { options: Options<Value> },
) {
  const name = useId();
  return (
    <fieldset class="segmented" aria-label={props.label}>
      {toPairs(props.options).map(([value, label]) => (
        <label key={value}>
          <input type="radio" name={name} checked={value === props.value} onChange={() => props.onChange(value)} />
          {label}
        </label>
      ))}
    </fieldset>
  );
}

export function Checkbox({ label, value, onChange, hint, disabled }: Omit<FieldProps<boolean>, "error" | "hideLabel">) {
  return (
    <label class="checkbox">
      <input type="checkbox" checked={value} disabled={disabled} onChange={(event) => onChange(event.currentTarget.checked)} />
      <span>
        {label}
        {hint && <span class="small muted">{hint}</span>}
      </span>
    </label>
  );
}

const TYPING_PAUSE_MS = 150;

/** A search box that calls `onChange` when the user pauses typing. */
export function SearchField({ label, value, onChange, placeholder }: Pick<TextProps, "label" | "value" | "onChange" | "placeholder">) {
  const [typed, setTyped] = useState<string>();
  const report = useRef(onChange);
  report.current = onChange;
  useEffect(() => {
    if (typed === undefined) return;
    const timer = setTimeout(() => {
      report.current(typed);
      setTyped((latest) => (latest === typed ? undefined : latest));
    }, TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <div class="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={placeholder ?? label}
        spellcheck={false}
        value={typed ?? value}
        onInput={(event) => setTyped(event.currentTarget.value)}
      />
    </div>
  );
}
