/** Icons on a grid of 20 by 20, and the logo. They are decoration, so each needs a text or a label beside it. */
const RING = "M10 2.5a7.5 7.5 0 1 0 0 15 7.5 7.5 0 0 0 0-15z";

const PATHS = {
  overview: "M2 10.5h3.5L8 4l4 12 2.5-5.5H18",
  topics: "M3 5h14M3 10h10M3 15h12M16.5 10h.5",
  schemas: "M7.5 3.5c-4.5 0-.5 6.5-4.5 6.5 4 0 0 6.5 4.5 6.5M12.5 3.5c4.5 0 .5 6.5 4.5 6.5-4 0 0 6.5-4.5 6.5M10 10v.1",
  groups: "M7.5 3.5a2.8 2.8 0 1 0 0 5.6 2.8 2.8 0 0 0 0-5.6zM2 16.5c0-6 11-6 11 0M13 3.8c3 .7 3 4.4 0 5M15.5 12.5c1.6.7 2.5 2 2.5 4",
  clients: "M2.5 3.5h15v13h-15zM2.5 7h15M6 10l2 1.8-2 1.7M10.5 13.5H14",
  brokers: "M3 3.5h14v5.5H3zM3 11h14v5.5H3zM6 6.25h.5M6 13.75h.5",
  links: "M2.5 3h6v6h-6zM11.5 11h6v6h-6zM5.5 11.5V14H9M11 6h3.5v2.5",
  connectors: "M7 2.5v4M13 2.5v4M4.5 6.5h11V9a5.5 5.5 0 0 1-11 0zM10 14.5v3",
  access: "M4.5 9h11v8h-11zM7 9V6a3 3 0 0 1 6 0v3M10 12v2",
  tenant: "M4 17V3h8v14M12 8h4v9M2.5 17h15M7 6.5h2M7 10h2M7 13.5h2",
  user: "M10 3a3.2 3.2 0 1 0 0 6.4A3.2 3.2 0 0 0 10 3zM4 17c0-6.5 12-6.5 12 0",
  message: "M3 4h14v10H9l-3.5 3v-3H3z",
  search: "M9 3.5a5.5 5.5 0 1 0 0 11 5.5 5.5 0 0 0 0-11zM13 13l4 4",
  filter: "M3 4h14l-5.5 6.5V15l-3 2v-6.5z",
  format: "M1.5 15.5l4.3-11 4.3 11M3 12h5.6M18 9.5v6M15.2 9.6a2.8 2.9 0 1 0 0 5.8 2.8 2.9 0 0 0 0-5.8z",
  more: "M4.5 9.3a.7.7 0 1 0 0 1.4.7.7 0 0 0 0-1.4zM10 9.3a.7.7 0 1 0 0 1.4.7.7 0 0 0 0-1.4zM15.5 9.3a.7.7 0 1 0 0 1.4.7.7 0 0 0 0-1.4z",
  empty: "M3 4h14v3.5H3zM4.5 7.5v9h11v-9M8 12h4",
  plus: "M10 4v12M4 10h12",
  close: "M5 5l10 10M15 5L5 15",
  check: "M4 10.5l4 4 8-9",
  ok: `${RING}M6.8 10.2l2.2 2.3 4.2-4.8`,
  info: `${RING}M10 9.5v4M10 6.5v.1`,
  error: `${RING}M10 6v4.5M10 13.5v.1`,
  warning: "M10 3l8 13.5H2zM10 8.5v3.2M10 14.1v.1",
  trash: "M3.5 5.5h13M8 5.5V3h4v2.5M5 5.5L6 17h8l1-11.5",
  edit: "M3.5 16.5l.8-3.5L14 3.3 16.7 6 7 15.7z",
  copy: "M7 7h10v10H7zM13 4V3H3v10h1",
  download: "M10 3v10M6 9l4 4 4-4M3.5 16.5h13",
  upload: "M10 13V3M6 7l4-4 4 4M3.5 16.5h13",
  send: "M17 3L3 8.5l6 2.5 2.5 6zM17 3l-8 8",
  refresh: "M16.5 10a6.5 6.5 0 1 1-2-4.7L16.5 7M16.5 3v4h-4",
  play: "M6 4l10 6-10 6z",
  pause: "M7 4v12M13 4v12",
  fork: "M6 3v14M6 13c0-4 8-2 8-7V3M11.5 5.5L14 3l2.5 2.5",
  logout: "M8 3.5H4v13h4M8.5 10H17M14 7l3 3-3 3",
  code: "M7 6l-4 4 4 4M13 6l4 4-4 4",
  left: "M12 5l-5 5 5 5",
  right: "M8 5l5 5-5 5",
  up: "M5 12l5-5 5 5",
  down: "M5 8l5 5 5-5",
  system: "M2.5 4h15v9.5h-15zM7 17h6M10 13.5V17",
  light:
    "M10 7a3 3 0 1 0 0 6 3 3 0 0 0 0-6zM10 2v2M10 16v2M2 10h2M16 10h2M4.3 4.3l1.4 1.4M14.3 14.3l1.4 1.4M4.3 15.7l1.4-1.4M14.3 5.7l1.4-1.4",
  dark: "M16.5 12A7 7 0 1 1 8 3.5a6.2 6.2 0 0 0 8.5 8.5z",
} as const;

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}

export function Logo() {
  return (
    <svg class="logo" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="8" />
      <path d="M6 10h7c6 0 4 7 10 7h3M6 16h4c6 0 4 7 10 7h6" />
    </svg>
  );
}
