#!/bin/bash
# systemd_machine.sh DIRECTORY PROGRAM SYSTEM: becomes a systemd of its own, on a copy of the file system SYSTEM that lasts
# as long as it runs. It is started in namespaces of its own (systemd_machine.py): nothing here reaches the machine itself.
set -eu
directory=$1 program=$2 system=$3
. "${BASH_SOURCE%/*}/file_system.sh"
copy_file_system "$system" "$directory"

mount -t sysfs -o ro sysfs "$root/sys"
if [ "$(stat -f -c %T /sys/fs/cgroup)" = cgroup2fs ] || [ -d /sys/fs/cgroup/unified ]; then
    mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
else
    mount -t tmpfs tmpfs "$root/sys/fs/cgroup"
    mkdir "$root/sys/fs/cgroup/systemd"
    mount -t cgroup -o none,name=systemd cgroup "$root/sys/fs/cgroup/systemd"
    # No other controllers are mounted then.
    mount -o remount,ro "$root/sys/fs/cgroup"
fi
if [ -n "$program" ]; then
    touch "$root/usr/bin/kmsctl"
    mount --bind "$program" "$root/usr/bin/kmsctl"
fi

# None of this machine's services, mounts and sockets: only what a test starts.
rm -rf "$root"/etc/systemd/system/* "$root"/lib/systemd/system/*.wants "$root"/lib/systemd/system-generators/*
printf '[Unit]\nDescription=Nothing\nDefaultDependencies=no\n' >"$root/etc/systemd/system/nothing.target"

enter_file_system
# As systemd has it where it is not in a container: credentials come to a unit this way.
mount --make-rshared /
exec env -i container=test PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --system --unit=nothing.target \
    --log-target=null </dev/null
