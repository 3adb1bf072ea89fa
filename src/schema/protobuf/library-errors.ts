/** Turns the errors of @bufbuild/protobuf into SchemaErrors. */
import { SchemaError } from "../schema.ts";

/**
 * Runs `work`, and converts the plain errors that @bufbuild/protobuf throws for bad input into SchemaErrors. An out-of-memory error is
 * thrown unchanged, because the decoder process must report it as such.
 */
export function translateErrors<Result>(work: () => Result, refuse: (cause: string) => SchemaError): Result {
  try {
    return work();
  } catch (error) {
    if (error instanceof SchemaError || (error instanceof RangeError && error.message.startsWith("Out of memory"))) throw error;
    throw refuse((error as Error).message);
  }
}
