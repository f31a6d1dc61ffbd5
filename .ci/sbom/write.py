"""write.py FOLDER VERSION BINARY [MAP]: writes a binary's license notices and its CycloneDX SBOM.

The folder has the package's name. A binary without a map contains only our own code.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

from components import UNKNOWN, Component, linked
from swift_packages import ROOT


def entry(component: Component) -> dict[str, object]:
    result: dict[str, object] = {"type": "library", "bom-ref": component.name, "name": component.name}
    if component.version != UNKNOWN:
        result["version"] = component.version
    if component.license != UNKNOWN:
        result["licenses"] = [{"expression": component.license}]
    if component.url:
        result["externalReferences"] = [{"type": "vcs", "url": component.url}]
    if component.purl:
        result["purl"] = component.purl
    elif component.url.startswith("https://github.com/") and component.version != UNKNOWN:
        result["purl"] = f"{component.url.lower().replace('https://github.com', 'pkg:github')}@{component.version}"
    return result


def system_libraries(binary: Path) -> list[str]:
    dynamic = subprocess.run(["readelf", "--dynamic", binary], check=True, capture_output=True, text=True).stdout
    # The module and kmsctl load libcurl at run time.
    loaded = ["libcurl.so.4"] if b"libcurl.so.4" in binary.read_bytes() else []
    return sorted({*re.findall(r"\(NEEDED\).*\[(.+)\]", dynamic), *loaded})


def main(folder: Path, version: str, binary: Path, components: list[Component]) -> None:
    own = Component(folder.name, version, "Apache-2.0", notice=(ROOT / "LICENSE").read_text("utf-8"))
    system = system_libraries(binary)
    entries = [entry(one) for one in components]
    entries += [entry(Component(name, UNKNOWN, UNKNOWN)) | {"description": "From the system"} for name in system]
    sbom = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": entry(own) | {"type": "library" if binary.suffix == ".so" else "application"}},
        "components": entries,
        "dependencies": [{"ref": own.name, "dependsOn": [one["name"] for one in entries]}],
    }
    everything = [own, *components]
    lines = [f"{one.name} {one.version}: {one.license}" for one in everything]
    lines += ["", f"License: {' AND '.join(sorted({one.license for one in everything}))}"]
    lines += [f"System libraries: {', '.join(system)}"]
    lines += [f"\n==> {one.name} <==\n{one.notice}" for one in everything]
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "libraries.txt").write_text("\n".join(lines) + "\n", "utf-8")
    (folder / "sbom.cdx.json").write_text(json.dumps(sbom, indent=2) + "\n", "utf-8")
    for one in components:
        if UNKNOWN in (one.version, one.license, one.notice):
            print(
                f"warning: {binary.name} links {one.name}, whose version or license is unknown."
                " Describe it in .ci/sbom/components.py.",
                file=sys.stderr,
            )


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3]), linked(Path(sys.argv[4])) if sys.argv[4:] else [])
