/**
 * Drop-down menus for the controls that a page needs less often. A control in a closed menu is invisible, so each one that is set is also
 * shown as a chip: a small label with a button that clears it.
 */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button, IconButton } from "./buttons.tsx";
import type { IconName } from "./icons.tsx";
import { toVisibleText, UserText } from "./user-text.tsx";

interface MenuProps {
  label: string;
  icon: IconName;
  /** The button shows only its icon. The label is then its tooltip, and its name for screen readers. */
  hideLabel?: boolean;
  /** True if a field in the menu differs from its default. The menu's button is then highlighted. */
  isSet?: boolean;
  /** Buttons, links and fields. They exist only while the menu is open, so a dialog that they open belongs outside the menu. */
  children: ComponentChildren;
}

/**
 * A button that opens a panel below itself. Tab moves through the panel. Escape, or a click on a button or link in the panel, closes the
 * panel and returns the focus to the menu's button. Changing a field leaves the panel open.
 *
 * Put a menu into the `actions` of a `Card` or a `PageHeader`. The body of a `Card` with `flush` (no padding) would cut off the panel.
 */
export function Menu({ label, icon, hideLabel, isSet, children }: MenuProps) {
  const [isOpen, setOpen] = useState(false);
  const menu = useRef<HTMLDivElement>(null);
  const focusButton = () => menu.current?.querySelector("button")?.focus();
  const isOnItem = ({ target }: Event) => (target as Element).closest("button, a") !== null;
  useLayoutEffect(() => {
    if (!isOpen) return;
    const closed = new AbortController();
    const { signal } = closed;
    const closeIfOutside = ({ target }: Event) => {
      if (!menu.current?.contains(target as Node)) setOpen(false);
    };
    const closeOnEscape = ({ key }: KeyboardEvent) => {
      if (key !== "Escape") return;
      focusButton();
      setOpen(false);
    };
    document.addEventListener("pointerdown", closeIfOutside, { signal });
    document.addEventListener("focusin", closeIfOutside, { signal });
    document.addEventListener("keydown", closeOnEscape, { signal });
    return () => closed.abort();
  }, [isOpen]);
  return (
    <div ref={menu} class={isSet ? "menu menu-set" : "menu"}>
      <Button icon={icon} label={hideLabel ? label : undefined} expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        {hideLabel ? undefined : label}
      </Button>
      {isOpen && (
        // biome-ignore lint/a11y/useKeyWithClickEvents: the clicks come from the buttons and links inside, which also take keys.
        <fieldset
          class="menu-panel"
          aria-label={label}
          // The negative tabIndex makes the panel focusable. Without it, a click on a label or on the padding would move the focus to the
          // page's `main` element, which closes the menu.
          tabIndex={-1}
          // When a menu item is clicked, the focus moves to the menu's button before the item's own handler runs. If the item opens a
          // dialog, the focus then returns to that button when the dialog closes.
          onClickCapture={(event) => isOnItem(event) && focusButton()}
          onClick={(event) => isOnItem(event) && setOpen(false)}
        >
          {children}
        </fieldset>
      )}
    </div>
  );
}

/** An option in a menu that differs from its default. It is shown as a chip, a small label with a button that resets the option. */
export interface SetOption {
  /** The chip's label, such as "Partition 2". */
  readonly text: string;
  readonly clear: () => void;
}

export function Chip({ text, clear }: SetOption) {
  return (
    <span class="chip">
      <UserText text={text} />
      <IconButton icon="close" label={`Clear “${toVisibleText(text)}”`} onClick={clear} />
    </span>
  );
}
