/** Requests to the schema registry that arrive over Kafka's protocol. The registry checks the permissions to its subjects. */
import {
  answerError,
  type RegistryAnswer,
  RegistryErrorCodes,
  type RegistryRequest,
  SCHEMAS_CALL,
} from "../../protocol/registry-request.ts";
import type { ApiServices } from "../services.ts";
import type { OwnService } from "./own-service.ts";

type Services = Pick<ApiServices, "registry">;

export const REGISTRY_SERVICE: OwnService<Services, RegistryRequest, RegistryAnswer> = {
  call: SCHEMAS_CALL,
  permission: "per-resource",
  isBare: true,
  answer: ({ registry }, request, { connection: { principal, host, groups } }) =>
    request.method === ""
      ? answerError(RegistryErrorCodes.BAD_REQUEST, "The tagged field does not begin with a method, a path and a line feed.")
      : registry.ask({ ...request, hasStoredNames: true }, { principal, host, groups }),
};
