/** Sends a broker's changes of cluster links to the controller, where `link-rules.ts` applies them. */
import type { LinkEdit, LinkEditor, LinkRefusal } from "../../metadata/links/link-edits.ts";
import type { BrokerMetadata } from "../broker-metadata.ts";

type Metadata = Pick<BrokerMetadata, "submit" | "getFirstRetention">;

export class ControllerLinkEditor implements LinkEditor {
  readonly #metadata: Metadata;

  constructor(metadata: Metadata) {
    this.#metadata = metadata;
  }

  async editLinks(edit: LinkEdit, deadlineMs: number): Promise<LinkRefusal | undefined> {
    const retention = edit.op === "add-topic" ? this.#metadata.getFirstRetention(edit.topic.configs) : undefined;
    const outcome = await this.#metadata.submit({ kind: "edit-links", edit, ...(retention && { retention }) }, deadlineMs);
    return outcome.kind === "refused" ? { code: outcome.code, message: outcome.message } : undefined;
  }
}
