/**
 * Serves schema registry requests that arrive in a tagged field of a Kafka request. The registry itself checks the permissions on its
 * subjects.
 */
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
