#!/bin/bash
# Checks the binary of a build directory as checksec would, and the systemd units. A line for each
# finding; exit code 0 only if there is none.
#
#     .dev/hardening.sh build/release
set -euo pipefail
build=${1:?a build directory is needed}
binary=$build/cmd/flotilla
code=0

finding() {
    echo "hardening: $*"
    code=1
}

elf=$(LC_ALL=C readelf --wide --program-headers --dynamic --dyn-syms "$binary")
expect() { # pattern, what it shows
    grep -Eq -- "$1" <<<"$elf" || finding "$binary lacks $2"
}
expect 'FLAGS_1.* PIE' "position independence (PIE)"
expect 'GNU_RELRO' "read-only relocations (RELRO)"
expect 'BIND_NOW' "immediate binding (full RELRO)"
expect 'GNU_STACK.* RW ' "a stack that is not executable"
expect '__stack_chk_fail' "the stack protector"
expect '__[a-z]+_chk@' "fortified calls"
! grep -Eq 'TEXTREL|LOAD.* RWE ' <<<"$elf" || finding "$binary has writable code"

# A static library can bring those symbols along, so our own compile commands are read too.
commands=$(grep '"command":' "$build/compile_commands.json")
flags=(-fstack-protector-strong -fstack-clash-protection -D_FORTIFY_SOURCE=3)
case $(uname -m) in
x86_64) flags+=(-fcf-protection=full) ;;
aarch64) flags+=(-mbranch-protection=standard) ;;
esac
for flag in "${flags[@]}"; do
    ! grep -qv -- "$flag" <<<"$commands" || finding "$build compiles files without $flag"
done

"$(dirname "$0")"/../tests/clients/c/symbols.py "$build/clients/c/libflotilla.so" "$binary" ||
    finding "$build has symbols in the wrong place; see above"

for unit in "$(dirname "$0")"/../debian/*.service; do
    systemd-analyze security --offline=true --threshold=24 "$unit" | tail -n 1 ||
        finding "${unit##*/} is not rated below 2.5 by systemd-analyze security"
done
exit "$code"
