/**
 * AlterReplicaLogDirs (key 34), versions 1-2. There is one log directory, the object store, so a replica is always where it can be. Kafka's tool for reassignments asks
 * for it when it is given back the file that `--execute` printed for a rollback.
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

export class AlterReplicaLogDirsHandler extends BaseHandler<AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse> {
  readonly api = alterReplicaLogDirsApi;
  readonly minVersion = 1;
  readonly maxVersion = 2;

  handle({ dirs }: AlterReplicaLogDirsRequest): AlterReplicaLogDirsResponse {
    const { config, metadata } = this.services;
    const results = dirs.flatMap(({ path, topics }) =>
      topics.map(({ name, partitions: indexes }) => {
        const partitionCount = metadata.image.getTopic(name)?.partitionCount ?? 0;
        const partitions = indexes.map((partitionIndex) => {
          const isThere = partitionIndex >= 0 && partitionIndex < partitionCount;
          const missing = isThere ? ErrorCodes.NONE : ErrorCodes.REPLICA_NOT_AVAILABLE;
          const errorCode = path === config.objectStore.logDir ? missing : ErrorCodes.LOG_DIR_NOT_FOUND;
          return { partitionIndex, errorCode };
        });
        return { topicName: name, partitions };
      }),
    );
    return newAlterReplicaLogDirsResponse({ results });
  }

  override refuse({ dirs }: AlterReplicaLogDirsRequest, { code }: ApiError): AlterReplicaLogDirsResponse {
    const results = dirs.flatMap(({ topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex, errorCode: code })),
      })),
    );
    return newAlterReplicaLogDirsResponse({ results });
  }
}
