#!/bin/sh
# Started through a link named PROGRAM, this runs PROGRAM.arm64 in the same process.

# qemu 7 needs seconds and gigabytes for the 256 GiB of addresses that each process reserves for
# mapped files. Under a limit of 64 GiB the runtime does without them.
ulimit -v 67108864
exec qemu-aarch64-static "$0.arm64" "$@"
