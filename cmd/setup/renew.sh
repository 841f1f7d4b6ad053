#!/bin/sh
# Brings one unit or script up to date without losing edits, and prints the change as a diff.
# `flotilla setup` runs this for the files of its folder, and start.sh for the installed ones.
#
#     sh renew.sh diff|update FILE ORIGINAL TEXT [FORMER]
#
# TEXT is what FILE should now say; if it is empty, FILE should go. The file ORIGINAL records the
# TEXT of the last update, so any difference between it and FILE is an edit. Releases up to 0.6.0
# kept no such record: FORMER is then the text that FILE is likely to have begun with.
#
# Edits that cannot be merged leave FILE as it is, with TEXT beside it as FILE.new. The exit code is
# then 3, until the operator has renamed or deleted that file. ORIGINAL is written last, so an
# update that was interrupted is repeated.
set -eu
mode=$1 file=$2 original=$3 text=$4 former=${5:-}

# The SHA-256 of each file of releases 0.4.0 to 0.6.0. Later ones keep records, so this is complete.
released='
157cd8080bf444888ed58788ae852679c798657cda2d9d9f90db5b4087f2d23c check.sh
dada59a5dcf014f22ef88c6c04e8901080c6188c2b1f6a27eddb68d17e072ce8 check.sh
b8ea53cc185c8b4fc18497f376be6162db52d2f3ada12a1f5093c6232c0141e7 flotilla-backup@.service
3f546e6703f05dec6b941fba1e35cfc5f9f15a022e673d8f2ba88f52a8332b50 flotilla-backup@.service
39d2352830ae5dfba6dc94076c9c049d6960b265f76645422ed4feb6a8ca5752 flotilla-backup@.service
815cf1373fba540000cf8ebce3fa95366111b843190eca31475f76b1f1889769 flotilla-node@.service
a6b38e340deb736cd7e51537f0814c4f6824c28aab0e359a4e28a8acfc345a88 flotilla-node@.service
dc7d9fa7311aad4192fdc4d0309c4e9722785f8ba56181c672499eec47b35a92 flotilla-placement@.service
be033b36b475efc1fc0f66c0df3817d8b929e810aaf0f620b954345099e39f9d flotilla-placement@.service
21101b03d7e69b35ef8969548689dddcc30e033efa1e507cffdcf40fda022b93 flotilla-standby@.service
09040f61dbb2919e66496ff4642c42beccb5cf4a81844951615e82799b71a715 flotilla.sysusers
ff77822d690081257858d06b1b20f65ec303d6778076ceebff060596ee677b07 start.sh
ed483c97c000b340efc12310dde726cdb94f0a7d179b98e50192dc3bed855f90 start.sh
'

# On a host, a unit has the program's path. Another path than that of TEXT is an edit.
is_released() {
    grep -qF "$(sed -n 's,^\(ExecStart=[^ ]* \).*,\1,p' "$work/next")" "$file" || return
    sum=$(sed 's,^ExecStart=[^ ]*,ExecStart=/usr/bin/flotilla,' "$file" | sha256sum)
    echo "$released" | grep -qxF "${sum%% *} ${file##*/}"
}

# The target appears whole, and keeps its owner and mode.
put() { # source, target
    [ "$mode" = update ] || return 0
    ! cmp -s "$1" "$2" || return 0
    mkdir -p "$(dirname "$2")"
    rm -f "$2.partial"
    [ ! -f "$2" ] || cp -p "$2" "$2.partial"
    cat "$1" >"$2.partial"
    sync "$2.partial"
    mv "$2.partial" "$2"
    sync "$(dirname "$2")"
}

remove() {
    [ "$mode" != update ] || rm -f "$@"
}

show() { # the new text's file, its label
    diff -u --label "$file" --label "$2" "$file" "$1" || [ $? -eq 1 ]
}

# Leaves $work/base missing if nothing tells what the file began with.
find_base() {
    if [ -e "$original" ]; then
        cat "$original" >"$work/base"
        return
    fi
    [ -e "$original.old" ] || put "$file" "$original.old"
    if is_released; then
        cat "$file" >"$work/base"
    elif [ -n "$former" ]; then
        printf '%s\n' "$former" >"$work/base"
    fi
}

# With -E, a change that the file has already is no conflict.
merge() {
    [ -e "$work/base" ] && [ ! -L "$file" ] && [ ! -e "$file.new" ] &&
        diff3 -m -E "$file" "$work/base" "$work/next" >"$work/merged"
}

retire() {
    if cmp -s "$file" "$work/base"; then
        show /dev/null /dev/null
        remove "$file"
    else
        echo "Keeping $file, which was edited. Flotilla no longer needs it."
    fi
    remove "$original"
}

renew() {
    if cmp -s "$file" "$work/next"; then
        ! cmp -s "$file" "$file.new" || remove "$file.new"
    elif cmp -s "$work/base" "$work/next"; then
        : # Only the operator has changed it.
    elif merge; then
        show "$work/merged" "$file"
        put "$work/merged" "$file"
    else
        show "$work/next" "$file.new"
        put "$work/next" "$file.new"
        [ "$mode" = update ] || echo "$file was edited, and you will have to merge it."
    fi
    put "$work/next" "$original"
}

for tool in cmp diff diff3 sha256sum; do
    command -v "$tool" >/dev/null || {
        echo "renew.sh: $tool is missing: install diffutils and coreutils" >&2
        exit 1
    }
done
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
printf '%s\n' "$(printf %s "$text")" >"$work/next"

if [ -e "$file" ]; then
    find_base
    if [ -n "$text" ]; then renew; else retire; fi
elif [ -n "$text" ]; then
    [ "$mode" = update ] || echo "$file is missing, and will be added."
    put "$work/next" "$file"
    put "$work/next" "$original"
fi
[ -e "$file.new" ] || exit 0
echo "Keeping $file, whose edits could not be merged: they touch what has changed, or were made under 0.6.0 or older, which kept no originals. Repeat them in $file.new, and rename that over it. To keep yours as it is, delete the new one."
exit 3
