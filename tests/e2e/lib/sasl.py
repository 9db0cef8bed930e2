"""Who may log in, for a Postfix, whose server side has no passwords of its own.

Passwords is the other end of its `smtpd_sasl_type = dovecot`, on a loopback port: Postfix asks, line by line, and this
answers for one account. store() is for `smtpd_sasl_type = cyrus`: a file that libsasl2 reads, which knows SCRAM.
"""

import base64
import pathlib
import socketserver
import subprocess
import threading

import unpacked

HELLO = "VERSION\t1\t2\nMECH\tPLAIN\tplaintext\nSPID\t1\nCUID\t1\nCOOKIE\t00\nDONE\n"


class _Asker(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(HELLO.encode())
        for line in self.rfile:
            words = line.decode().rstrip("\n").split("\t")
            if words[0] != "AUTH":
                continue
            response = next((word[5:] for word in words if word.startswith("resp=")), "")
            _, user, password = (base64.b64decode(response).decode() + "\0\0").split("\0")[:3]
            accepted = self.server.passwords.check(user, password)  # type: ignore[attr-defined]
            self.wfile.write(f"{'OK' if accepted else 'FAIL'}\t{words[1]}\tuser={user}\n".encode())


class _Server(socketserver.ThreadingTCPServer):
    daemon_threads = True
    passwords: "Passwords"


class Passwords:
    """with Passwords("user", "password") as passwords: Postfix(..., extra=passwords.settings())"""

    def __init__(self, user: str, password: str) -> None:
        self._account = user, password
        self._lock = threading.Lock()
        self._logins = {"accepted": 0, "refused": 0}
        self._server = _Server(("127.0.0.1", 0), _Asker)
        self._server.passwords = self

    def __enter__(self) -> "Passwords":
        threading.Thread(target=self._server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def check(self, user: str, password: str) -> bool:
        accepted = (user, password) == self._account
        with self._lock:
            self._logins["accepted" if accepted else "refused"] += 1
        return accepted

    def logins(self) -> dict[str, int]:
        with self._lock:
            return dict(self._logins)

    def settings(self) -> str:
        """Lines of main.cf: only who has logged in, inside TLS, may send."""
        port = self._server.server_address[1]
        return (f"smtpd_sasl_auth_enable = yes\nsmtpd_sasl_type = dovecot\nsmtpd_sasl_path = inet:127.0.0.1:{port}\n"
                "smtpd_tls_auth_only = yes\nsmtpd_relay_restrictions = permit_sasl_authenticated, reject\n"
                "smtpd_recipient_restrictions = permit_sasl_authenticated, reject\n")


# Lines of main.cf: only who has logged in, inside TLS, may send; libsasl2 knows who.
CYRUS = """smtpd_sasl_auth_enable = yes
smtpd_sasl_type = cyrus
smtpd_tls_auth_only = yes
smtpd_relay_restrictions = permit_sasl_authenticated, reject
smtpd_recipient_restrictions = permit_sasl_authenticated, reject
"""


def store(config: pathlib.Path, user: str, password: str) -> None:
    """`user`, "name@realm", may log in at the Postfix with this configuration folder, by SCRAM too."""
    folder = config / "sasl"  # Where Debian's Postfix lets libsasl2 look.
    folder.mkdir()
    name, _, realm = user.partition("@")
    file = folder / "sasldb2"
    subprocess.run([unpacked.find("holdfast-unpacked/sasl2/usr/sbin/saslpasswd2"), "-c", "-p", "-f", file, "-u", realm,
                    name], input=password, text=True, check=True)
    file.chmod(0o644)
    (folder / "smtpd.conf").write_text(f"pwcheck_method: auxprop\nauxprop_plugin: sasldb\nsasldb_path: {file}\n"
                                       "mech_list: PLAIN SCRAM-SHA-1 SCRAM-SHA-256\n")
