/**
 * AlterReplicaLogDirs (key 34), versions 1-2. The object store is the only log directory, so there is never a replica to move. Kafka's
 * reassignment tool sends this request when it is given the rollback file that `--execute` printed.
 */

import { ErrorCodes } from "../../protocol/error-codes.ts";
import {
  type AlterReplicaLogDirsRequest,
  type AlterReplicaLogDirsResponse,
  alterReplicaLogDirsApi,
  newAlterReplicaLogDirsResponse,
} from "../../protocol/messages/alter-replica-log-dirs.ts";
import type { ApiError } from "../answers.ts";
import { BaseHandler } from "../handler.ts";
import type { ApiServices } from "../services.ts";

type Services = Pick<ApiServices, "config" | "metadata">;

export class AlterReplicaLogDirsHandler extends BaseHandler<Services, AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse> {
  readonly api = alterReplicaLogDirsApi;
  readonly minVersion = 1;
  readonly maxVersion = 2;

  handle(request: AlterReplicaLogDirsRequest): AlterReplicaLogDirsResponse {
    const { config, metadata } = this.services;
    return respond(request, (path, topicName, partition) => {
      if (path !== config.objectStore.logDir) return ErrorCodes.LOG_DIR_NOT_FOUND;
      const partitionCount = metadata.image.getTopic(topicName)?.partitionCount ?? 0;
      return partition >= 0 && partition < partitionCount ? ErrorCodes.NONE : ErrorCodes.REPLICA_NOT_AVAILABLE;
    });
  }

  override refuse(request: AlterReplicaLogDirsRequest, { code }: ApiError): AlterReplicaLogDirsResponse {
    return respond(request, () => code);
  }
}

function respond({ dirs }: AlterReplicaLogDirsRequest, codeOf: (path: string, topicName: string, partition: number) => number) {
  const results = dirs.flatMap(({ path, topics }) =>
    topics.map(({ name, partitions }) => ({
      topicName: name,
      partitions: partitions.map((partitionIndex) => ({ partitionIndex, errorCode: codeOf(path, name, partitionIndex) })),
    })),
  );
  return newAlterReplicaLogDirsResponse({ results });
}
