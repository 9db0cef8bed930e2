"""Programs that verify DKIM signatures, each with its own DNS client and its own idea of the standard: dkimpy,
Mail::DKIM, OpenDKIM's opendkim-testmsg, mailauth and rspamd.

    verify({"s._domainkey.shop.example": "v=DKIM1; k=rsa; p=..."}, {"one": content})     # CaseFailed: who refuses what

They ask the name server of the machine, so they run in a network of their own that has nothing but a loopback, where
that is the server of ops/lib/peers/dns_responder.py.
"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable

import cases
import dns_responder
import npm
import rspamd

PERL = """
use Mail::DKIM::Verifier;
for my $path (@ARGV) {
  open(my $file, "<:raw", $path) or die $!;
  local $/;
  my $verifier = Mail::DKIM::Verifier->new();
  $verifier->PRINT(scalar <$file>);
  $verifier->CLOSE();
  print $verifier->result_detail =~ s/\\n/ /gr, "\\n";
}
"""

MAILAUTH = """
const { dkimVerify } = require("mailauth/lib/dkim/verify");
(async () => {
  for (const path of process.argv.slice(1)) {
    const { results } = await dkimVerify(require("fs").readFileSync(path));
    const status = results.length ? results[0].status : { result: "no signature" };
    console.log([status.result, status.comment].filter(Boolean).join(" "));
  }
})();
"""


def lines_of(command: list[str], paths: list[str], environment: dict[str, str] | None = None) -> list[str]:
    """What a program prints, a line for each file: "pass", or what is wrong."""
    run = subprocess.run([*command, *paths], capture_output=True, text=True, env=environment, check=False)
    said = run.stdout.splitlines()
    said += [run.stderr[:300] or "nothing"] * (len(paths) - len(said))
    return ["" if line == "pass" else line for line in said]


def ask_dkimpy(path: str) -> str:
    import dkim
    mail = dkim.DKIM(pathlib.Path(path).read_bytes())
    # Each signature counts, those of Ed25519 too.
    signatures = sum(name.lower() == b"dkim-signature" for name, _ in mail.headers)
    try:
        good = [mail.verify(number) for number in range(signatures)]
        return "" if good and all(good) else f"does not verify: {good}"
    except dkim.DKIMException as error:
        return repr(error)


def ask_opendkim(path: str) -> str:
    with open(path, "rb") as content:
        run = subprocess.run(["opendkim-testmsg", "-C"], stdin=content, capture_output=True, text=True, check=False)
    return "" if run.returncode == 0 and not run.stderr else f"{run.returncode}: {run.stdout[:200]}{run.stderr[:200]}"


def ask_rspamd(paths: list[str]) -> list[str]:
    with rspamd.Rspamd() as server:
        return [server.dkim_complaint(pathlib.Path(path).read_bytes()) for path in paths]


# A complaint for each file, in their order; empty: it verifies.
PROGRAMS: dict[str, Callable[[list[str]], list[str]]] = {
    "dkimpy": lambda paths: [ask_dkimpy(path) for path in paths],
    "opendkim-testmsg": lambda paths: [ask_opendkim(path) for path in paths],
    "Mail::DKIM": lambda paths: lines_of(["perl", "-e", PERL], paths),
    "mailauth": lambda paths: lines_of(["node", "-e", MAILAUTH], paths, npm.environment()),
    "rspamd": ask_rspamd,
}


def inside(records_path: str, paths: list[str]) -> None:
    """In the network of its own. One line of JSON: [[name of the file, program, complaint], ...]"""
    records = json.loads(pathlib.Path(records_path).read_text())
    answers = {name: dns_responder.Answer(records=((dns_responder.TXT, text),)) for name, text in records.items()}
    with dns_responder.Responder(answers, port=53):
        complaints = [(pathlib.Path(path).name, program, complaint)
                      for program, ask in PROGRAMS.items() for path, complaint in zip(paths, ask(paths)) if complaint]
    print(json.dumps(complaints))


def complaints_about(records: dict[str, str], messages: dict[str, bytes]) -> list[list[str]]:
    """[name of the message, program, complaint] of each that does not verify. `records`: texts by name."""
    with tempfile.TemporaryDirectory(prefix="holdfast-dkim-") as place:
        directory = pathlib.Path(place)
        (directory / "records").write_text(json.dumps(records))
        (directory / "resolv.conf").write_text("nameserver 127.0.0.1\n")
        (directory / "mail").mkdir()
        for number, content in enumerate(messages.values()):
            (directory / "mail" / str(number)).write_bytes(content)
        paths = [str(directory / "mail" / str(number)) for number in range(len(messages))]
        enter = ["unshare", *([] if os.geteuid() == 0 else ["--map-root-user"]), "--net", "--mount", "sh", "-c",
                 'ip link set lo up && mount --bind "$1" /etc/resolv.conf && shift && exec "$@"', "sh"]
        command = [sys.executable, __file__, str(directory / "records"), *paths]
        run = subprocess.run([*enter, str(directory / "resolv.conf"), *command],
                             capture_output=True, text=True, check=False)
        if run.returncode != 0:
            raise cases.CaseFailed(f"the verifiers could not run: {run.stderr[-1500:]}")
        names = list(messages)
        return [[names[int(number)], program, why] for number, program, why in json.loads(run.stdout.splitlines()[-1])]


def verify(records: dict[str, str], messages: dict[str, bytes]) -> str:
    """CaseFailed if any of them refuses one. Returns how many they saw."""
    complaints = complaints_about(records, messages)
    cases.expect(not complaints, f"{len(complaints)} complaints, such as {complaints[:5]}")
    return f"{len(messages)} messages, {len(PROGRAMS)} programs"


if __name__ == "__main__":
    inside(sys.argv[1], sys.argv[2:])
