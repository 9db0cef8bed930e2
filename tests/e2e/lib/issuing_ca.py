"""A private CA with an intermediate, which issues certificates with any dates."""

import pathlib
import tempfile
import time

from tools import run_client

NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")


class IssuingCa:
    """`root` is the file that verifies what it issues."""

    def __init__(self, folder: pathlib.Path | str) -> None:
        self._folder = pathlib.Path(tempfile.mkdtemp(dir=folder))
        self.root, root_key = self._folder / "root.pem", self._folder / "root.key"
        self._issuer, self._key = self._folder / "issuer.pem", self._folder / "issuer.key"
        new = ["openssl", "req", "-x509", *NEW_KEY, "-addext", "keyUsage=critical,keyCertSign"]
        run_client([*new, "-subj", "/CN=Test Root", "-keyout", root_key, "-out", self.root])
        run_client([*new, "-subj", "/CN=Test Issuer", "-keyout", self._key, "-out", self._issuer,
                    "-CA", self.root, "-CAkey", root_key])

    def issue(self, *hosts: str, days: tuple[int, int] = (-1, 89),
              usage: str = "serverAuth") -> tuple[pathlib.Path, pathlib.Path]:
        """The chain and the key, in a new directory as certbot lays it out. `days`: its validity, from now."""
        live = pathlib.Path(tempfile.mkdtemp(dir=self._folder), hosts[0].removeprefix("*."))
        live.mkdir()
        chain, key = live / "fullchain.pem", live / "privkey.pem"
        (live / "index").touch()
        (live / "config").write_text(
            f"[ca]\ndefault_ca=own\n[own]\ndatabase={live}/index\nnew_certs_dir={live}\nrand_serial=yes\n"
            "default_md=sha256\npolicy=any\nx509_extensions=leaf\n[any]\ncommonName=supplied\n"
            f"[leaf]\nextendedKeyUsage={usage}\nsubjectAltName={','.join(f'DNS:{host}' for host in hosts)}\n")
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + day * 86400)) for day in days)
        run_client(["openssl", "req", *NEW_KEY, "-subj", f"/CN={hosts[0]}", "-keyout", key, "-out", live / "request"])
        run_client(["openssl", "ca", "-batch", "-notext", "-config", live / "config", "-cert", self._issuer, "-keyfile",
                    self._key, "-startdate", start, "-enddate", end, "-in", live / "request", "-out", chain])
        chain.write_text(chain.read_text() + self._issuer.read_text())
        return chain, key
