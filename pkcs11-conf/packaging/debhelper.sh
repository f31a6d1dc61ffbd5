# Sourced by the `pack` scripts that build Debian packages.
# shellcheck shell=bash

# build_debs KIND VERSION: builds packages in WORK, with the files of the folder KIND as debian/.
build_debs() {
    local debian=$WORK/source/debian
    mkdir -p "$debian"
    cp "$PACKAGING/deb/copyright" "$debian"
    cp "$PACKAGING/$1"/* "$debian"
    rm "$debian/pack"
    cat >"$debian/changelog" <<END
$(sed -n 's/^Source: //p' "$debian/control") ($2) unstable; urgency=medium

  * Packages of commit $COMMIT.

 -- $MAINTAINER  $(date --date="@$SOURCE_DATE_EPOCH" --rfc-email)
END

    # Not dpkg-buildpackage, which lists all packages of the machine that builds.
    (cd "$WORK/source" && DEB_RULES_REQUIRES_ROOT=no debian/rules binary >"$WORK/log" 2>&1) || {
        cat "$WORK/log" >&2
        exit 1
    }
}
