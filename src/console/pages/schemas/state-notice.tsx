/** The notice that says why the schema registry is read-only. */

import { SCHEMAS_TOPIC } from "../../../config/topics/topic-names.ts";
import type { RegistryState } from "../../api/schemas/subject-schemas.ts";
import { Command, Notice } from "../kit/kit.ts";

export function StateNotice({ state }: { state: RegistryState | undefined }) {
  if (state !== "foreign") return null;
  return (
    <Notice tone="warning" title="The schemas are read-only here">
      <div class="schemas-notice">
        <p>
          Another registry writes the topic <code>{SCHEMAS_TOPIC}</code>, so Weir only reads it. To let Weir write, stop that registry and
          run:
        </p>
        <Command text="weir schema adopt" />
      </div>
    </Notice>
  );
}
