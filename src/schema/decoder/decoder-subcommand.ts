/** The argument that starts the executable as the schema decoder's child process. No help lists it. */
export const DECODER_SUBCOMMAND = "schema-decoder-process";
/** The argument that starts the executable as the process that checks produced values. */
export const CHECKER_SUBCOMMAND = "schema-checker-process";
