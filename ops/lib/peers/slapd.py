"""A private OpenLDAP server for dc=shop,dc=example, with the overlays memberof and ppolicy.

with Slapd(folder, person("anna", "anna@shop.example")) as server:
    server.change(f"dn: {dn('anna')}\\nchangetype: delete\\n")
"""

import base64
import os
import pathlib
import socket
import subprocess

import cases
import harness
import unpacked

BASE = "dc=shop,dc=example"
READER, READER_PASSWORD = f"cn=relay,{BASE}", "the reader's password"
SENDERS = f"cn=senders,{BASE}"
ADMIN, ADMIN_PASSWORD = f"cn=admin,{BASE}", "admin"
UNLIMITED = f'limits dn.exact="{READER}" size=unlimited'
ONLY_TLS_1_1 = "TLSCipherSuite NORMAL:-VERS-ALL:+VERS-TLS1.1"  # For Debian 12, whose slapd uses GnuTLS.
SCHEMAS = ("core", "cosine", "inetorgperson", "misc")
# proxyAddresses has its number in Active Directory. bind_anon_dn makes an empty password succeed, as it does there.
SETTINGS = """attributetype ( 1.2.840.113556.1.2.210 NAME 'proxyAddresses' EQUALITY caseIgnoreMatch
  SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 )
allow bind_anon_dn
modulepath {root}/usr/lib/ldap
moduleload back_mdb
moduleload memberof
moduleload ppolicy
{tls}
database mdb
suffix "{base}"
rootdn "{admin}"
rootpw {password}
directory {folder}/data
maxsize 2147483648
dbnosync
overlay memberof
overlay ppolicy
{extra}
access to attrs=userPassword by anonymous auth
access to * by users read
"""
FIRST_ENTRIES = f"""dn: {BASE}
objectClass: domain

dn: {READER}
objectClass: person
sn: relay
userPassword: {READER_PASSWORD}

"""


def dn(name: str) -> str:
    return f"uid={name},{BASE}"


def values(attribute: str, *texts: str) -> str:
    """Lines of LDIF."""
    return "".join(f"{attribute}:: {base64.b64encode(text.encode()).decode()}\n" for text in texts)


def person(name: str, *addresses: str, password: str = "", more: str = "") -> str:
    """An entry in LDIF. With a password, it matches a filter for the members of SENDERS."""
    login = f"{values('userPassword', password)}memberOf: {SENDERS}\n" if password else ""
    return (f"dn: {dn(name)}\nobjectClass: inetOrgPerson\nobjectClass: extensibleObject\nuid: {name}\ncn: {name}\n"
            f"sn: {name}\n{values('mail', *addresses)}{login}{more}\n")


def alias(name: str, *targets: str) -> str:
    return f"dn: cn={name},{BASE}\nobjectClass: nisMailAlias\ncn: {name}\n{values('rfc822MailMember', *targets)}\n"


class Slapd:
    """`port` has LDAP, with STARTTLS if `tls` has a certificate and its key. `tls_port` then has LDAPS."""

    def __init__(self, folder: pathlib.Path, entries: str,
                 tls: tuple[pathlib.Path, pathlib.Path] | None = None) -> None:
        self.folder, self.tls = folder, tls
        self.port, self.tls_port = harness.free_port(), harness.free_port()
        self.url = f"ldap://127.0.0.1:{self.port}"
        self._root = unpacked.find("holdfast-unpacked/slapd")
        libraries = ":".join(map(str, self._root.glob("usr/lib/*-linux-gnu")))
        self._environment = {**os.environ, "LD_LIBRARY_PATH": libraries}
        self._process: subprocess.Popen[bytes] | None = None
        (folder / "data").mkdir(parents=True)
        self.load(FIRST_ENTRIES + entries)

    def __enter__(self) -> "Slapd":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _command(self, extra: str, *tool: str) -> list[str]:
        tls = "TLSCertificateFile {}\nTLSCertificateKeyFile {}".format(*self.tls) if self.tls else ""
        (self.folder / "slapd.conf").write_text(
            "".join(f"include {self._root}/etc/ldap/schema/{name}.schema\n" for name in SCHEMAS)
            + SETTINGS.format(root=self._root, tls=tls, base=BASE, admin=ADMIN, password=ADMIN_PASSWORD,
                              folder=self.folder, extra=extra))
        return [str(self._root / "usr/sbin/slapd"), *tool, "-f", str(self.folder / "slapd.conf")]

    def load(self, entries: str) -> None:
        """While it is stopped. Unlike change(), this can set memberOf."""
        run = subprocess.run([*self._command("", "-T", "add"), "-q"], input=entries, text=True, capture_output=True,
                             env=self._environment, check=False)
        cases.expect(run.returncode == 0, f"slapadd: {run.stderr}")

    def start(self, extra: str = UNLIMITED) -> None:
        """Or restarts it. `extra`: limits and access rules."""
        self.stop()
        urls = self.url + (f" ldaps://127.0.0.1:{self.tls_port}" if self.tls else "")
        with open(self.folder / "log", "ab") as log:
            process = subprocess.Popen([*self._command(extra), "-d", "stats", "-h", urls], stderr=log,
                                       env=self._environment)
        self._process = process

        def listens() -> bool:
            cases.expect(process.poll() is None, f"slapd has ended: {self.log_text()[-1000:]}")
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.tls_port if self.tls else self.port)) == 0
        cases.wait_until(listens, cases.HANG_SECONDS, "slapd listens")

    def stop(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()
        self._process = None

    def change(self, ldif: str) -> None:
        """Entries without a changetype are added."""
        run = subprocess.run(["ldapmodify", "-a", "-x", "-H", self.url, "-D", ADMIN, "-w", ADMIN_PASSWORD], input=ldif,
                             text=True, capture_output=True, check=False)
        cases.expect(run.returncode == 0, f"ldapmodify: {run.stderr}")

    def log_text(self) -> str:
        return (self.folder / "log").read_text(errors="replace")
