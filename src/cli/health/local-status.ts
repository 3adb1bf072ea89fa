/** The status that `weir start` reports on its status socket (`machine/status-socket.ts`). */
import { readProcessEnvironment } from "../../base/system/process-environment.ts";
import { messageOf } from "../../base/trouble.ts";
import type { Broker } from "../../broker/broker.ts";
import { findStatusPath, type LocalStatus, serveStatus, toBrokerPath } from "../../machine/status-socket.ts";
import { toText } from "../../protocol/causes/conditions.ts";
import { warn } from "../terminal.ts";

export class StatusSource {
  get = (): LocalStatus => ({ problems: ["the broker is starting"] });

  /**
   * Opens the status socket. `isChild` is true if this is one of several brokers on the machine, which each have their own socket. A broker
   * that cannot open the socket starts anyway.
   */
  async serve(isChild: boolean): Promise<void> {
    const first = findStatusPath(readProcessEnvironment());
    if (first === undefined) return;
    const path = isChild ? toBrokerPath(first, process.pid) : first;
    await serveStatus(path, () => this.get()).catch((error: unknown) =>
      warn(`\`weir health\` cannot ask this broker, because ${path} cannot be opened: ${messageOf(error)}; check WEIR_STATUS_DIRECTORY`),
    );
  }

  followBroker(broker: Broker, isShared: boolean): void {
    this.get = () => ({
      problems: [...broker.getReadinessProblems(), ...broker.getMissingTopics()].map(toText),
      warnings: broker.getImpairments().map(toText),
      listeners: broker.listeners,
      isShared,
    });
  }

  /**
   * Makes the status socket report on the supervisor process, which runs several brokers. `processIds` maps the node id of each running
   * broker to its process id.
   */
  followSupervisor(nodeIds: readonly number[], processIds: ReadonlyMap<number, number>, isStopping: () => boolean): void {
    this.get = () => ({
      problems: isStopping()
        ? ["the brokers are stopping"]
        : nodeIds.filter((nodeId) => !processIds.has(nodeId)).map((nodeId) => `broker ${nodeId} is not running`),
      brokers: [...processIds].map(([nodeId, processId]) => ({ nodeId, processId })),
    });
  }
}
