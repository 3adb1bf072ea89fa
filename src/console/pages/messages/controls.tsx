/**
 * The controls above the list of records on the Messages page. The start position and the search are always visible, and the other controls
 * are in three menus. Each option that is set in a menu also appears as a chip (a small label), because a hidden filter would make a
 * partial list look complete.
 */
import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";
import { Button, Chip, formatLocalTime, formatZone, Menu, Segmented, Select, type SetOption, TextField, useIsNarrow } from "../kit/kit.ts";
import { listChosenSubjects, type Subjects } from "../schemas/chosen-subjects.tsx";
import { type ChooseDecoder, DecoderFields, type Decoders, listChosenDecoders } from "./decoder-choices.tsx";
import { listSearchOptions, SEARCH_DEFAULTS, SearchBar, SearchOptions } from "./search-bar.tsx";

/** The query parameters of the page's URL. */
export const VIEW_DEFAULTS = { view: "newest", partition: "", offset: "", time: "", cursor: "", ...SEARCH_DEFAULTS };
export type View = typeof VIEW_DEFAULTS;

const VIEWS = [
  ["newest", "Newest"],
  ["offset", "From offset"],
  ["time", "From time"],
  ["live", "Live"],
] as const;
const HOUR_MS = 3_600_000;

interface PositionProps {
  view: View;
  partitions: number;
  change: (changes: Partial<View>, push?: boolean) => void;
}

interface ControlsProps extends PositionProps {
  decoders: Decoders;
  chooseDecoder: ChooseDecoder;
  subjects: Subjects;
  chooseSubjects: (subjects: Subjects) => void;
  onEditSubjects: () => void;
  /** The buttons of the menu "More". Without any, the menu is left out. */
  actions: ComponentChildren;
  /** The page's main button, which is shown after the menus. */
  children: ComponentChildren;
}

export function Controls(props: ControlsProps) {
  const { view, partitions, change, decoders, chooseDecoder, subjects, chooseSubjects, onEditSubjects, actions, children } = props;
  const isNarrow = useIsNarrow();
  const menus = useRef<HTMLDivElement>(null);
  const isList = view.view !== "record";
  // A partition filter is normally shown as a chip (a small label). The view "From offset" has a visible field for the partition, so it
  // needs no chip. It still gets one if that field cannot show the URL's value, such as "0,1" or a partition that does not exist.
  const isPartitionShown = view.view === "offset" && /^\d+$/.test(view.partition) && Number(view.partition) < partitions;
  const partition = { text: `Partition ${view.partition}`, clear: () => change({ partition: "" }) };
  const filters = isList ? [...(view.partition === "" || isPartitionShown ? [] : [partition]), ...listSearchOptions(view, change)] : [];
  const formats = [...listChosenDecoders(decoders, chooseDecoder), ...listChosenSubjects(subjects, chooseSubjects)];
  const chips = [...filters, ...formats];
  const clearChip = ({ clear }: SetOption) => {
    // The focus moves to the first menu, because it would be lost when the chip's button disappears.
    menus.current?.querySelector("button")?.focus();
    clear();
  };
  return (
    <div class="messages-controls">
      <Position view={view} partitions={partitions} change={change} />
      <div class="messages-tools">
        {isList && <SearchBar search={view} change={change} />}
        <div ref={menus} class="messages-menus">
          {isList && (
            <Menu label="Filters" icon="filter" hideLabel={isNarrow} isSet={filters.length > 0}>
              <PartitionField view={view} partitions={partitions} change={change} />
              <SearchOptions search={view} change={change} />
            </Menu>
          )}
          <Menu label="Format" icon="format" hideLabel={isNarrow && isList} isSet={formats.length > 0}>
            <DecoderFields decoders={decoders} onChoose={chooseDecoder} />
            <hr />
            <Button icon="schemas" onClick={onEditSubjects}>
              Decode by a subject
            </Button>
          </Menu>
          {actions && (
            <Menu label="More" icon="more" hideLabel>
              {actions}
            </Menu>
          )}
          {children}
        </div>
      </div>
      {chips.length > 0 && (
        <ul class="messages-chips" aria-label="Active filters and formats">
          {chips.map((chip) => (
            <li key={chip.text}>
              <Chip text={chip.text} clear={() => clearChip(chip)} />
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}

function PartitionField({ view, partitions, change, hideLabel = false }: PositionProps & { hideLabel?: boolean }) {
  const numbers = Array.from({ length: partitions }, (_, index) => [`${index}`, `Partition ${index}`] as const);
  return (
    <Select<string>
      label="Partition"
      hideLabel={hideLabel}
      value={view.partition}
      onChange={(partition) => change({ partition })}
      options={[["", "All partitions"], ...numbers]}
    />
  );
}

function Position({ view, partitions, change }: PositionProps) {
  const choose = (next: string) => {
    const time = next === "time" ? `${Math.floor((Date.now() - HOUR_MS) / 1000) * 1000}` : "";
    change({ view: next, time, offset: next === "offset" ? view.offset : "" }, true);
  };
  const setTime = (text: string) => Date.parse(text) >= 0 && change({ time: `${Date.parse(text)}` });
  return (
    <div class="messages-position">
      <Segmented<string> label="Records to show" value={view.view} onChange={choose} options={VIEWS} />
      {view.view === "offset" && (
        <>
          <TextField
            label="Offset"
            hideLabel
            placeholder="First offset"
            value={view.offset}
            onChange={(offset) => change({ offset: offset.replace(/\D/g, "") })}
            mono
          />
          <PartitionField view={view} partitions={partitions} change={change} hideLabel />
        </>
      )}
      {view.view === "time" && (
        <>
          <TextField
            label="Time"
            hideLabel
            type="datetime-local"
            step={1}
            value={formatLocalTime(view.time).replace(" ", "T")}
            onChange={setTime}
          />
          <span class="muted small">{formatZone(Number(view.time) || Date.now())}</span>
        </>
      )}
    </div>
  );
}
