"""holdfast_VERSION_ARCH.deb and holdfast-sendmail_VERSION_ARCH.deb, by debhelper, from programs that are built already.

install.py lays out their files; ops/package/debian has the metadata. Their version is that of holdfastd.
"""

import email.utils
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import install
import libraries

CHANGELOG = """\
holdfast ({version}) unstable; urgency=medium

  * See CHANGELOG.md.

 -- {maintainer}  {date}
"""


def maintainer() -> str:
    control = (install.ROOT / "ops/package/debian/control").read_text()
    return control.partition("\nMaintainer: ")[2].partition("\n")[0]


def lay_out_metadata(version: str, source: pathlib.Path) -> None:
    """The folder debian. Beside it, debhelper expects the packages' files in `installed` and `sendmail`."""
    shutil.copytree(install.ROOT / "ops/package/debian", source / "debian", copy_function=shutil.copy)
    for unit in install.units():
        shutil.copy(unit, source / f"debian/holdfast.{unit.name}")
    # debhelper gives this time to all newer files.
    date = email.utils.formatdate(install.source_time())
    (source / "debian/changelog").write_text(CHANGELOG.format(version=version, maintainer=maintainer(), date=date))
    for unit in install.SENDMAIL_UNITS:
        shutil.copy(unit, source / "debian")


def pack(source: pathlib.Path, **variables: str) -> list[pathlib.Path]:
    subprocess.run(["debian/rules", "binary"], cwd=source, check=True, stdout=sys.stderr,
                   env={**os.environ, "DEB_RULES_REQUIRES_ROOT": "no", **variables})
    return sorted(source.parent.glob("*.deb"))


def build(programs: pathlib.Path, out: pathlib.Path) -> list[pathlib.Path]:
    """The packages and, unless DEB_BUILD_OPTIONS has noautodbgsym, two with the symbols for a debugger."""
    with tempfile.TemporaryDirectory(prefix="holdfast-package-") as folder:
        source = pathlib.Path(folder, "holdfast")
        lay_out_metadata(install.version_of(programs), source)
        install.install(programs, source / "installed/usr")
        install.install_sendmail(programs, source / "sendmail/usr", source / "sendmail/etc/holdfast")
        for tree, paths, package in (("installed", install.PROGRAMS, "holdfast"),
                                     ("sendmail", install.SENDMAIL, "holdfast-sendmail")):
            libraries.add_gcc_runtime(source / tree / "usr", paths, f"lib/{package}", pathlib.Path("/usr"))
        out.mkdir(parents=True, exist_ok=True)
        return [pathlib.Path(shutil.copy(package, out)) for package in pack(source)]
