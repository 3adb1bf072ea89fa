/** Creates the Kafka clients with which a broker reaches the source cluster of a link. */

import { mistake } from "../../base/trouble.ts";
import type { ConnectionOptions } from "../../client/client-connection.ts";
import type { KafkaClient } from "../../client/kafka-client.ts";
import { parseBootstrap } from "../../client/settings/client-settings.ts";
import { toLinkPrefix } from "../../metadata/links/link-scope.ts";
import type { SourceAddress, Sources } from "../link-ports.ts";
import type { HomeBucket } from "./home-bucket.ts";
import { getLinkDefaults, LinkFiles, type LinkFilesOptions } from "./link-files.ts";
import { SourceClient, type SourceSettings } from "./source-client.ts";

export interface LinkSourcesOptions extends Pick<ConnectionOptions, "transport" | "clock" | "random">, Omit<LinkFilesOptions, "clock"> {
  readonly version: string;
  readonly ownClusterId: string;
  readonly home: Pick<HomeBucket, "confirm">;
}

export class LinkSources implements Sources {
  readonly files: LinkFiles;
  readonly #options: LinkSourcesOptions;

  constructor(options: LinkSourcesOptions) {
    this.#options = options;
    this.files = new LinkFiles(options);
  }

  open(link: SourceAddress): KafkaClient {
    const { name, from, sourceClusterId } = link;
    const { transport, clock, random, version: softwareVersion, nodeId, ownClusterId } = this.#options;
    // A new link must not have both a `--from` address and a settings file. An existing link keeps using its `--from` address, so that it
    // goes on working while a settings file is being distributed to the brokers.
    if (from !== null && sourceClusterId === undefined) this.refuseFromBesideFile(name);
    const readSettings = (): SourceSettings =>
      from === null ? this.files.read(name) : { ...getLinkDefaults(name), bootstrap: parseBootstrap(from, "--from") };
    return new SourceClient({
      ...{ transport, clock, random, softwareVersion, nodeId, ownClusterId, sourceClusterId, readSettings },
      confirm: () => this.#options.home.confirm(name),
      namePrefix: toLinkPrefix(link),
      fileName: `${name}.properties in link.dir`,
    });
  }

  /**
   * Throws the Trouble "link-from-beside-file" if the link has a settings file in `link.dir`. Call it when the user gives `--from`, because
   * the file's credentials may only be sent to the address in that file.
   */
  refuseFromBesideFile(name: string): void {
    if (!this.files.has(name)) return;
    throw mistake(
      "link-from-beside-file",
      `broker ${this.#options.nodeId} has the file ${name}.properties, whose credentials are only for the address in that file`,
      "leave --from out, or choose another name for the link",
    );
  }
}
