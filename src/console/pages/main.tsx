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

/** Links to these paths leave the console. */
const VIEWS = /^\/(?!api\/|metrics|readyz|healthz)/;

render(
  <LocationProvider scope={VIEWS}>
    <Frame />
  </LocationProvider>,
  document.getElementById("app")!,
);
