/** Starts the console in the browser. */
import "uplot/dist/uPlot.min.css";
import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/frame.css";
import "./styles/controls.css";
import "./styles/content.css";
import { render } from "preact";
import { LocationProvider } from "preact-iso/router";
import { Frame } from "./frame/frame.tsx";
import { toBrowserUrl } from "./kit/prefix.ts";

/** Matches the URLs that the console's router handles itself. The browser loads all other links normally, such as /api/ and /metrics. */
const VIEWS = new RegExp(`^(?:${toBrowserUrl("").replace(/[.[\]]/g, "\\$&")})?/(?!api/|metrics|readyz|healthz)`);

document.getElementById("unloaded")?.remove();
render(
  <LocationProvider scope={VIEWS}>
    <Frame />
  </LocationProvider>,
  document.getElementById("app")!,
);
