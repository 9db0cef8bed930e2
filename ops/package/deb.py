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

CHANGELOG = """\
holdfast ({version}) unstable; urgency=medium

  * See CHANGELOG.md.

 -- {maintainer}  {date}
"""


def maintainer() -> str:
    control = (install.ROOT / "ops/package/debian/control").read_text()
    return control.partition("\nMaintainer: ")[2].partition("\n")[0]


def lay_out(programs: pathlib.Path, source: pathlib.Path) -> None:
    """What debhelper wants to find: the folder debian, and beside it what goes into the package."""
    shutil.copytree(install.ROOT / "ops/package/debian", source / "debian", copy_function=shutil.copy)
    for unit in install.units():
        shutil.copy(unit, source / f"debian/holdfast.{unit.name}")
    # debhelper gives this time to all newer files.
    date = email.utils.formatdate(install.source_time())
    (source / "debian/changelog").write_text(
        CHANGELOG.format(version=install.version_of(programs), maintainer=maintainer(), date=date))
    install.install(programs, source / "installed/usr")
    for unit in install.SENDMAIL_UNITS:
        shutil.copy(unit, source / "debian")
    install.install_sendmail(programs, source / "sendmail/usr", source / "sendmail/etc/holdfast")


def build(programs: pathlib.Path, out: pathlib.Path) -> list[pathlib.Path]:
    """The packages and, unless DEB_BUILD_OPTIONS has noautodbgsym, two with the symbols for a debugger."""
    with tempfile.TemporaryDirectory(prefix="holdfast-package-") as folder:
        source = pathlib.Path(folder, "holdfast")
        lay_out(programs, source)
        subprocess.run(["debian/rules", "binary"], cwd=source, check=True, stdout=sys.stderr,
                       env={**os.environ, "DEB_RULES_REQUIRES_ROOT": "no"})
        out.mkdir(parents=True, exist_ok=True)
        return [pathlib.Path(shutil.copy(package, out)) for package in sorted(source.parent.glob("*.deb"))]
