"""kmsd keeps its master key out of a container's own files. Mounts imitate the container and its volumes."""

import pytest

from processes import output_of, run

pytestmark = pytest.mark.slow

ANONYMOUS = "ab" * 32
# The root has the machine's folders, an empty /var as in the image, and the image's mark.
CONTAINER = """
    layer=$1 data=$2 key=$3; shift 3
    own=$(mktemp -d "$PWD/container-XXXXXX") root=$own/root
    mkdir "$root" "$own/image" "$own/upper" "$own/work"
    case $layer in
        overlay) mount -t overlay -o "lowerdir=$own/image,upperdir=$own/upper,workdir=$own/work" overlay "$root" ;;
        vfs) mount --bind "$own/image" "$root" ;;
    esac
    for entry in /*; do
        if [ -L "$entry" ]; then cp -P "$entry" "$root"
        elif [ -d "$entry" ] && [ "$entry" != /var ]; then mkdir "$root$entry"; mount --rbind "$entry" "$root$entry"
        fi
    done
    touch "$root/.kmsd-image"
    install -d -m 0700 "$root/var/lib/kmsd" "$root/var/lib/kmsd-key"
    volume() { install -d -m 0700 "volumes/$1/_data"; mount --bind "volumes/$1/_data" "$root$2"; }
    volume "$data" /var/lib/kmsd
    [ -z "$key" ] || volume "$key" /var/lib/kmsd-key
    exec chroot "$root" "$@"
"""


@pytest.mark.parametrize("layer", ["overlay", "vfs"])
@pytest.mark.parametrize("data", ["named", ANONYMOUS], ids=["named", "anonymous"])
def test_init_needs_a_volume_for_the_key(binaries, tmp_path, layer, data):
    def in_new_container(command: str, key_volume: str):
        container = ("unshare", "--mount", "sh", "-ec", CONTAINER, "sh", layer, data, key_volume)
        return run(*container, binaries.kmsd, command, "--data=/var/lib/kmsd/data", cwd=tmp_path, check=False)

    for key_volume in [""] if data == ANONYMOUS else ["", "cd" * 32]:
        result = in_new_container("init", key_volume)
        assert result.returncode == 73 and "mount a named volume" in output_of(result), output_of(result)
        assert [path for path in tmp_path.glob("volumes/**/*") if path.is_file()] == []
    for command in ("init", "verify"):
        result = in_new_container(command, "key")
        assert result.returncode == 0, output_of(result)
