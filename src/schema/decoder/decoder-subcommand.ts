/** The argument that starts the executable as the schema decoder's child process. No help lists it. */
export const DECODER_SUBCOMMAND = "schema-decoder-process";
/** Follows that argument for the decoder of a command. It has no clients to give way to, so it keeps its CPU priority. */
export const KEEP_PRIORITY_FLAG = "--keep-priority";
/** The argument that starts the executable as the process that checks produced values. */
export const CHECKER_SUBCOMMAND = "schema-checker-process";
