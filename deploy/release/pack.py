"""Packs a binary of weir as a wheel and as an npm package: pack.py DIR OS ARCH VERSION OUT

DIR has the binary and its licences. OUT has the wheel of the client already, whose version the new wheel gets.
"""

import base64
import gzip
import hashlib
import io
import json
import os
import stat
import sys
import tarfile
import time
import zipfile
from pathlib import Path

SUMMARY = "The binary of weir, a clustered rate limiter with no central store"
LICENCES = ("LICENSE", "THIRD_PARTY_NOTICES")
EPOCH = max(int(os.environ["SOURCE_DATE_EPOCH"]), 315532800)  # a zip file has no time before 1980

# The binary is static, so one for Linux runs with any C library.
WHEEL_PLATFORMS = {
    ("linux", "amd64"): ["manylinux_2_17_x86_64", "musllinux_1_1_x86_64"],
    ("linux", "arm64"): ["manylinux_2_17_aarch64", "musllinux_1_1_aarch64"],
    ("darwin", "amd64"): ["macosx_12_0_x86_64"],
    ("darwin", "arm64"): ["macosx_12_0_arm64"],
    ("windows", "amd64"): ["win_amd64"],
    ("windows", "arm64"): ["win_arm64"],
}
NPM_NAMES = {"windows": "win32", "amd64": "x64"}


def record_line(name: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(content)}\n"


def write_wheel(binary: Path, platforms: list[str], version: str, out: Path) -> None:
    stem = f"weir_bin-{version}"
    script, info = f"{stem}.data/scripts/{binary.name}", f"{stem}.dist-info"
    metadata = f"Metadata-Version: 2.4\nName: weir-bin\nVersion: {version}\nSummary: {SUMMARY}\n"
    metadata += "".join(f"License-File: {name}\n" for name in LICENCES)
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    files = {
        script: binary.read_bytes(),
        **{f"{info}/licenses/{name}": binary.with_name(name).read_bytes() for name in LICENCES},
        f"{info}/METADATA": metadata.encode(),
        f"{info}/WHEEL": f"Wheel-Version: 1.0\nGenerator: weir\nRoot-Is-Purelib: false\n{tags}".encode(),
    }
    record = "".join(record_line(name, content) for name, content in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    with zipfile.ZipFile(out / f"{stem}-py3-none-{'.'.join(platforms)}.whl", "w") as wheel:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name, time.gmtime(EPOCH)[:6])
            entry.external_attr = (stat.S_IFREG | (0o755 if name == script else 0o644)) << 16
            wheel.writestr(entry, content, zipfile.ZIP_DEFLATED)


def write_npm(binary: Path, system: str, cpu: str, version: str, out: Path) -> None:
    package, script = f"weir-bin-{system}-{cpu}", f"bin/{binary.name}"
    manifest = {
        "name": package, "version": version, "description": SUMMARY, "license": "Apache-2.0",
        "os": [system], "cpu": [cpu], "bin": {"weir": script}, "preferUnplugged": True,
    }
    files = {
        "package.json": json.dumps(manifest, indent=2).encode(),
        script: binary.read_bytes(),
        **{name: binary.with_name(name).read_bytes() for name in LICENCES},
    }
    with gzip.GzipFile(out / f"{package}-{version}.tgz", "wb", compresslevel=6, mtime=0) as compressed:
        with tarfile.open(fileobj=compressed, mode="w", format=tarfile.USTAR_FORMAT) as archive:
            for name, content in files.items():
                entry = tarfile.TarInfo(f"package/{name}")
                entry.size, entry.mtime, entry.mode = len(content), EPOCH, 0o755 if name == script else 0o644
                archive.addfile(entry, io.BytesIO(content))


def main(folder: str, system: str, arch: str, version: str, out: str) -> None:
    binary = Path(folder, "weir.exe" if system == "windows" else "weir")
    [client] = Path(out).glob("weir_client-*.whl")
    write_wheel(binary, WHEEL_PLATFORMS[system, arch], client.name.split("-")[1], Path(out))
    write_npm(binary, NPM_NAMES.get(system, system), NPM_NAMES.get(arch, arch), version, Path(out))


if __name__ == "__main__":
    main(*sys.argv[1:])
