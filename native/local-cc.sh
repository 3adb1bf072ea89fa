#!/bin/sh
# The C compiler of the profile `local` (Cargo.toml). It runs $LOCAL_CC with other options, depending on the file.
#
# zstd and lz4 force the compiler to inline a copy of their loops for each combination of parameters. For the files below, that is half of all
# the time that C takes. No default setting runs their loops. zstd's level 1 and its decoder are in other files, and keep their copies.
case "$*" in
  *zstd_double_fast.c | *zstd_lazy.c | *zstd_opt.c) set -- "$@" -O2 -DZSTD_NO_INLINE ;;
  *lz4hc.c) set -- "$@" -O2 -DLZ4_FORCE_INLINE=static ;;
  # Weir calls only LZ4_compressBound in these files. The crate lz4_flex does the rest.
  *liblz4/*.c) set -- "$@" -O0 -DLZ4_FORCE_INLINE=static ;;
  *.c) set -- "$@" -O2 ;;
esac
exec $LOCAL_CC "$@"
