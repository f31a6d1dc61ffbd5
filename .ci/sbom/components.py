"""The one list of what a binary contains. It follows from the linker's map, with versions from the code itself."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from swift_packages import ROOT, SwiftPackage, dependencies, target_folders

HERE: Path = Path(__file__).resolve().parent
UNKNOWN: str = "NOASSERTION"
SWIFT_LICENSE: str = "Apache-2.0 WITH Swift-exception"
# The licenses of these start files and helpers ask for no notice in a program that links them.
C_RUNTIME: str = r"S?crt\w+\.o|lib(gcc(_eh)?|\w+\+*_nonshared|clang_rt\.builtins.*)\.a"
SWIFT_RUNTIME: str = r"swiftrt\.o|lib(swift\w+|_?Foundation\w*|CoreFoundation|dispatch|DispatchStubs|BlocksRuntime)\.a"


@dataclass(frozen=True, order=True)
class Component:
    name: str
    version: str
    license: str
    url: str = ""
    notice: str = ""
    purl: str = ""


def found(pattern: str, file: Path) -> str:
    """All matches in a file, joined by dots."""
    text = file.read_text("utf-8") if file.exists() else ""
    return ".".join(re.findall(pattern, text, re.DOTALL)) or UNKNOWN


def package(source: SwiftPackage) -> Component:
    folder = source.folder
    notice = "\n".join(file.read_text("utf-8") for file in [*folder.glob("LICENSE*"), *folder.glob("NOTICE*")])
    phrases = {"Runtime Library Exception": SWIFT_LICENSE, "Apache License": "Apache-2.0", "free of charge": "MIT"}
    license = next((name for phrase, name in phrases.items() if phrase in notice), UNKNOWN)
    purl = f"pkg:swift/{source.url.removeprefix('https://')}@{source.version}"
    return Component(folder.name, source.version, license, source.url, notice, purl)


def vendored(target: Path) -> Iterator[Component]:
    """Other projects' code inside a package's target."""
    if target.name == "CTOML":
        header = target / "Sources/toml.hpp"
        version, notice = found(r"// toml\+\+ v(\S+)", header), found(r"// MIT License.*? IN THE SOFTWARE\.", header)
        yield Component("toml++", version, "MIT", "https://github.com/marzer/tomlplusplus", notice)
    elif target.name == "CNIOLLHTTP":
        version = found(r"#define LLHTTP_VERSION_\w+ (\d+)", target / "include/c_nio_llhttp.h")
        yield Component("llhttp", version, "MIT", "https://github.com/nodejs/llhttp", found(".+", target / "LICENSE"))
    elif target.name == "CNIOBoringSSL":
        version = found(r"revision (\w+)", target / "hash.txt")
        notice = found(r"\A.*? under the License\.", target / "include/CNIOBoringSSL_ssl.h")
        yield Component("BoringSSL", version, "Apache-2.0", "https://github.com/google/boringssl", notice)


def library(path: Path) -> Component:
    """An archive or an object file from outside the build."""
    if path.name == "lib_FoundationICU.a":
        version = found(r'#define U_ICU_VERSION "(.*?)"', path.parents[1] / "_foundation_unicode/uvernum.h")
        notice = found(".+", HERE / "ICU-LICENSE")
        return Component("ICU", version, "Unicode-3.0", "https://github.com/unicode-org/icu", notice)
    if re.fullmatch(SWIFT_RUNTIME, path.name):
        # Not every toolchain has the text, but this package of the Swift project has the same license.
        notice = package(dependencies()["swift-argument-parser"]).notice
        url = "https://github.com/swiftlang/swift"
        return Component("Swift runtime and Foundation", os.environ["SWIFT_VERSION"], SWIFT_LICENSE, url, notice)
    if path.name == "libqrcodegen.a":
        headers = (above / "include" / sub / "qrcodegen.h" for above in path.parents for sub in ("qrcodegen", ""))
        notice = next((found(r"\A/\*.*?\*/", header) for header in headers if header.exists()), UNKNOWN)
        version = found(r"Version: *(\S+)", path.parent / "pkgconfig/qrcodegen.pc")
        return Component("qrcodegen", version, "MIT", "https://github.com/nayuki/QR-Code-generator", notice)
    return Component(path.name, UNKNOWN, UNKNOWN)


def target_components(name: str) -> set[Component]:
    if name in target_folders(ROOT):
        return set()
    for source in dependencies().values():
        if folder := target_folders(source.folder).get(name):
            return {package(source), *vendored(folder)}
    return {Component(name, UNKNOWN, UNKNOWN)}


def target_of(object_file: Path) -> str | None:
    """Each build system names an object file, or a folder above it, after the target."""
    folders = [ROOT, *(source.folder for source in dependencies().values())]
    names = (part.partition(".")[0] for part in object_file.parts)
    return next((name for name in names if any(name in target_folders(folder) for folder in folders)), None)


def linked(link_map: Path) -> list[Component]:
    text = link_map.read_text("utf-8", "replace")
    # The map loads every archive, but lists members only of those that the binary uses.
    inputs = re.findall(r"\nLOAD (.+\.o)(?=\n)", text) + re.findall(r"\n(/.+?\.a)\(", text)
    build = (ROOT / ".build").resolve()
    components = set()
    targets = set()
    for path in {Path(name).resolve() for name in inputs}:
        if path.is_relative_to(build):
            targets.add(target_of(path.relative_to(build)) or path.name)
        elif not re.fullmatch(C_RUNTIME, path.name):
            components.add(library(path))
    return sorted(components.union(*map(target_components, targets)))
