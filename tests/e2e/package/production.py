"""Runs the commands of "Production cluster" in docs/guides/install.md for each role, on clean Debian systems with
systemd and sshd, and checks the result with curl, smtplib and dkimpy. It adds only Pebble's --acme-directory.
The job "Self-repair" then wipes, damages and rolls back each node of a smarthost under load. The job "Behind NAT"
follows docs/guides/change-cluster.md; it comes last, because it changes the network.

The systems have no apt source, so the package's dependencies are part of their image. It needs root.
"""

import contextlib
import email
import email.policy
import json
import os
import pathlib
import platform
import re
import shutil
import signal
import smtplib
import sys
import tempfile
import uuid

import dkim

import base_system
import booted_system
import cases
import deb
import harness
import netns
from cases import expect, expect_equal, wait_until
from installed_relay import PROGRAMS
from production_site import NODES, NUMBERS, SHARED, Site
from self_repair import SelfRepair
from tools import must

GUIDE = harness.ROOT / "docs/guides/install.md"
STEP = re.compile(r"On (?:the )?(\w+):\n\n```\n(.*?)```", re.S)
COMMANDS_MAX = {"Smarthost": 12, "Bulk relay": 15, "Backup MX": 15}
REPLACEMENT_COMMANDS_MAX = 4
SECONDS = 120
PASSWORD = r"^password, shown once: (\S+)"


def commands_of(site: Site, *headings: str) -> list[tuple[str, str]]:
    """(machine, command) of these sections."""
    text = GUIDE.read_text().replace(" --acme ", f" --acme --acme-directory {site.ca.directory} ")
    sections = [text.split(f"\n### {heading}\n")[1].partition("\n#")[0] for heading in headings]
    return [(machine, line) for section in sections for machine, block in STEP.findall(section)
            for line in block.splitlines()]


class Job:
    def __init__(self, site: Site, role: str):
        self.site, self.role = site, role
        self.output = ""

    def follow(self, commands_max: int, *headings: str) -> str:
        commands = commands_of(self.site, *headings)
        expect(0 < len(commands) <= commands_max, f"the guide has {len(commands)} commands")
        for machine, command in commands:
            self.output += self.site.run(machine, command, noted=True)
        return f"{len(commands)} commands"

    def printed(self, pattern: str) -> str:
        found = re.findall(pattern, self.output, re.M)
        expect(found, f"no command printed {pattern}")
        return found[-1]

    def curl(self, url: str, address: str, *options: str, text: str = "") -> str:
        """To the node at `address`, which must have a certificate for the URL's host."""
        return must("curl", "-q", "-sS", "--noproxy", "*", "--fail-with-body", "--max-time", str(SECONDS), "--ssl-reqd",
                    "--cacert", self.site.ca.root(), "--connect-to", f"::{address}:", *options, url, input=text)

    def arrived(self, mark: str, signed: bool = True):
        def key(name: bytes, **_: object) -> bytes:
            return self.site.zone[name.decode().rstrip(".")].records[0][1].encode()
        record = wait_until(lambda: [one for one in self.site.sink.records() if mark.encode() in one.content],
                            SECONDS, "the message arrives")[0]
        expect(not signed or dkim.verify(record.content, dnsfunc=key), f"no valid signature: {record.content!r}")
        return record

    def send(self, url: str, address: str, sender: str, recipient: str, *options: str) -> str:
        mark = uuid.uuid4().hex
        self.curl(f"{url}/mail.example.com", address, "--mail-from", sender, "--mail-rcpt", recipient, "-T", "-",
                  *options, text=f"From: {sender}\r\nTo: {recipient}\r\nSubject: {mark}\r\n\r\nHello.\r\n")
        return mark

    def check_submission(self, name: str, address: str) -> None:
        login = "shop:" + self.printed(PASSWORD)
        for url in (f"smtp://{name}:587", f"smtps://{name}:465"):
            self.arrived(self.send(url, address, "shop@example.com", "you@example.org", "--user", login))
        with smtplib.SMTP(address, 587, "client.example", SECONDS) as client:
            client.starttls()
            client.ehlo()
            expect_equal(client.mail("shop@example.com")[0], 530, "MAIL without AUTH")

    def check_console(self, name: str, address: str) -> None:
        account = uuid.uuid4().hex
        said = self.site.run("relay1", f"holdfast admin add {account} --role viewer && holdfast admin token {account}")
        self.curl(f"https://{name}:7443/rpc/holdfast.admin.Admin/Status", address, "--json", "{}", "--retry", "3",
                  "--retry-all-errors", "--oauth2-bearer", re.findall(r"^hfa_\S+$", said, re.M)[-1])
        code = self.curl(f"https://{name}:7443/overview.json", address, "--no-fail-with-body", "-o", os.devnull,
                         "-w", "%{http_code}")
        expect_equal(code, "403", "the console without a login")

    def check_bulk(self, name: str, address: str) -> None:
        mark = uuid.uuid4().hex
        key = self.printed(r"^(hf\S{20,})$")
        self.curl(f"https://{name}/v1/messages", address, "-H", f"Authorization: Bearer {key}", "--json", json.dumps(
            {"from": "news@example.com", "to": [f"{mark}@example.org"], "subject": mark, "text": "News.",
             "stream": "bulk"}))
        record = self.arrived(mark)
        header = email.message_from_bytes(record.content, policy=email.policy.default)["List-Unsubscribe"]
        [link] = re.findall(rf"<(https://{SHARED}/[^>]+)>", header)
        self.curl(link, address, "--data", "List-Unsubscribe=One-Click")
        wait_until(lambda: mark in self.site.run("workstation", "holdfast --context prod suppression export"), SECONDS,
                   "the recipient is suppressed", poll=1)
        expect(record.sender.endswith("@bounce.example.com"), f"the return path is {record.sender}")
        self.send(f"smtp://{name}:25", address, "", record.sender)

    def check_backup_mx(self, name: str, address: str) -> None:
        self.arrived(self.send(f"smtp://{name}:25", address, "you@example.org", "alice@example.com"), signed=False)
        with smtplib.SMTP(address, 25, "client.example", SECONDS) as client:
            client.ehlo()
            client.mail("you@example.org")
            expect_equal(client.rcpt("other@example.org")[0], 550, "RCPT for another domain")

    def three_nodes_are_installed(self) -> str:
        for name in NUMBERS:
            self.site.boot(name, with_package=name in ("relay1", "workstation"))
        return self.follow(COMMANDS_MAX[self.role], self.role, "Add the other nodes")

    def each_node_serves_its_names(self) -> None:
        checks = {"Smarthost": (self.check_submission, self.check_console), "Backup MX": (self.check_backup_mx,),
                  "Bulk relay": (self.check_submission, self.check_bulk)}[self.role]
        for own, address in NODES.items():
            for check in checks:
                check(own, address)
            if self.role != "Backup MX":  # Its MX records name each node.
                for check in checks:
                    check(SHARED, address)
                port = 443 if self.role == "Bulk relay" else 7443
                self.site.run(own.partition(".")[0], f": </dev/tcp/::1/{port} && : </dev/tcp/::1/587")
            status = f"holdfast --context prod --address {own} cluster status"
            wait_until(lambda: "tolerates the failure of 1 of 3" in self.site.run("workstation", status), SECONDS,
                       lambda: self.site.run("workstation", status), poll=1)

    def doctor_has_no_warning(self) -> str:
        setting = 'resolver { trust_anchor_file: "off" }'  # As doctor advises, because this DNS has no signed root.
        for own in NODES:
            self.site.run(own.partition(".")[0],
                          f"echo '{setting}' >> /etc/holdfast/node.textproto && systemctl restart holdfastd")
        command = "holdfast --context prod doctor"
        wait_until(lambda: " 0 failures, 0 warnings, 0 inconclusive" in self.site.run("workstation", f"{command} || :"),
                   SECONDS, lambda: self.site.run("workstation", f"{command} --problems || :"), poll=5)
        return self.site.run("workstation", command, noted=True).strip().splitlines()[-1]

    def the_first_node_is_replaced(self) -> str:
        self.site.note("(relay1 is destroyed; a clean machine gets its name and address.)\n")
        self.site.boot("relay1")
        count = self.follow(REPLACEMENT_COMMANDS_MAX, "Replace a lost node")
        self.each_node_serves_its_names()
        return count

    def a_member_gets_another_port(self) -> None:
        said = self.site.run("relay2", "holdfast setup --api --console --yes")
        expect(re.search(r"only on this node.*relay3\.example\.com", said), said)
        self.check_console("relay2.example.com", NODES["relay2.example.com"])

    def setup_is_killed_and_repeated(self) -> str:
        """Each run gets one line further."""
        self.site.boot("relay1", with_package=True)
        install, setup, user, dkim_check = (command for _, command in commands_of(self.site, "Smarthost"))
        self.site.run("relay1", install)
        kills = range(1, 12)
        for lines in kills:
            self.output += self.site.run("relay1", f"exec 3< <(exec {setup} --remote-admin); "
                                         f"sed -u {lines}q <&3; kill -9 $!; cat <&3", noted=True)
        for command in (f"{setup} --remote-admin", user):
            self.output += self.site.run("relay1", command, noted=True)
        # A run may have died before it printed the record, which this command then does.
        wait_until(lambda: self.site.run("relay1", f"{dkim_check}; echo $?", noted=True).endswith("\n0\n"), SECONDS,
                   "the DKIM key signs", poll=1)
        name, address = next(iter(NODES.items()))
        self.check_submission(name, address)
        self.check_console(name, address)
        self.site.run("relay1", f"holdfast context add one --ssh --host {name} --ca ca", noted=True)
        self.site.run("relay1", "holdfast --context one status", noted=True)
        return f"{len(kills)} runs with SIGKILL"

    def sendmail_follows_the_port(self) -> None:
        """The node's unit must be able to write `node.services`, and the spooler's must get it."""
        self.site.copy_sendmail_package("relay1")
        self.site.run("relay1", "apt-get install -y ./holdfast-sendmail_trial.deb", noted=True)
        for change in (":", "holdfast export | sed 's/:25\"/:2526\"/' | holdfast apply - && "
                            "grep :2526 /etc/holdfast/node.services && systemctl restart holdfast-sendmail"):
            mark = uuid.uuid4().hex
            self.site.run("relay1", f"{change} && echo 'Subject: {mark}' | sendmail you@example.org", noted=True)
            self.arrived(mark, signed=False)


class BehindNat(Job):
    def workstation(self, command: str) -> str:
        return self.site.run("workstation", command, noted=True)

    def three_nodes_are_installed(self) -> str:
        self.site.move_behind_nat()
        for name in NUMBERS:
            self.site.boot(name, with_package=name in ("relay1", "workstation"))
        [grow] = re.findall(r"^holdfast cluster grow .*", GUIDE.with_name("change-cluster.md").read_text(), re.M)
        for machine, command in commands_of(self.site, "Smarthost", "Add the other nodes"):
            if "cluster grow" in command:
                # This DNS has no signed root.
                self.site.run(machine, """echo 'resolver { trust_anchor_file: "off" }' """
                              ">> /etc/holdfast/node.textproto", noted=True)
                command = grow
            self.site.run(machine, command, noted=True)
        return "with private peer addresses"

    def each_change_is_one_edit(self) -> None:
        self.workstation("holdfast context use prod && holdfast export > cluster.textproto && "
                         "echo 'a password' > password")
        self.site.rename("relay3.example.com", "mx3.example.com")
        for edit, options in (
                ('/^policy {/a trusted_networks: "10.1.0.0/16"', ""),
                ('s/127.0.0.1:25"/*:25"/', ""),  # As doctor advises for that network.
                ("s/:7443/:8443/", ""),
                ('s/hostname: "relay3/hostname: "mx3.example.com" renamed_from: "relay3/', " --ca ca"),
                ('1i users { name: "crm" password { file: "password" } senders: "@example.com" }', "")):
            self.workstation(f"sed -i '{edit}' cluster.textproto")
            expect(" made" in self.workstation(f"holdfast apply cluster.textproto{options}"), f"no change by {edit}")

    def the_same_host_is_replaced_twice(self) -> None:
        for _ in range(2):
            self.site.note("(relay1 is destroyed; a clean machine gets its name and address.)\n")
            self.site.boot("relay1")
            for _, command in commands_of(self.site, "Replace a lost node")[:2]:
                self.workstation(command)
            self.site.run("workstation", ": </dev/tcp/relay1.example.com/8443")

    def there_is_no_warning_and_no_difference(self) -> None:
        def problems() -> str:
            return self.site.run("workstation", "holdfast doctor --problems || :")
        wait_until(lambda: " 0 failures, 0 warnings" in problems(), SECONDS, problems, poll=5)
        for command in ("cluster status", "doctor", "apply cluster.textproto --dry-run"):
            self.workstation(f"holdfast {command}")


def run_steps(counter: cases.Cases, site: Site, role: str) -> bool:
    if role == "Behind NAT":
        nat = BehindNat(site, "Smarthost")
        return all(counter.run(f"{role}: {step.__name__.replace('_', ' ')}", step) for step in (
            nat.three_nodes_are_installed, nat.each_change_is_one_edit, nat.the_same_host_is_replaced_twice,
            nat.there_is_no_warning_and_no_difference))
    if role == "Self-repair":
        job = Job(site, "Smarthost")
        return (counter.run(f"{role}: three nodes are installed", job.three_nodes_are_installed)
                and SelfRepair(site, job.printed(PASSWORD)).run(counter))
    job = Job(site, role)
    steps = ((job.three_nodes_are_installed, job.each_node_serves_its_names, job.doctor_has_no_warning,
              job.the_first_node_is_replaced, job.a_member_gets_another_port)
             if role in COMMANDS_MAX else (job.setup_is_killed_and_repeated, job.sendmail_follows_the_port))
    return all(counter.run(f"{role}: {step.__name__.replace('_', ' ')}", step) for step in steps)


def run_job(counter: cases.Cases, site: Site, role: str, transcripts: pathlib.Path) -> bool:
    site.destroy()
    site.transcript = transcripts / f"{role.lower().replace(' ', '-')}.txt"
    site.transcript.write_text("")
    if run_steps(counter, site, role):
        return True
    for name, machine in site.machines.items():
        site.note(f"The log of {name}:\n{machine.run('journalctl -u holdfastd -n 100').stdout}")
    return False


def system_for(package: pathlib.Path) -> pathlib.Path:
    needed = [entry.split()[0] for entry in must("dpkg-deb", "--field", package, "Depends").split(",")]
    return base_system.cached(platform.freedesktop_os_release()["VERSION_CODENAME"], booted_system.PACKAGES + needed)


def main() -> int:
    parser = cases.make_parser(__doc__, prog="ops/dev soak install")
    parser.add_argument("--package", type=pathlib.Path, metavar="FILE",
                        help="with holdfast-sendmail beside it; default: pack the built programs")
    parser.add_argument("--system", type=pathlib.Path, metavar="TAR", help="the machines' image; default: build one")
    parser.add_argument("--keep", action="store_true", help="keep the last or the failed job's machines until Ctrl-C")
    parser.add_argument("--out", type=pathlib.Path, default=harness.ROOT / "build/install", metavar="DIR",
                        help="for the transcripts; default: build/install")
    options = parser.parse_args()
    if os.geteuid() != 0 or not shutil.which("systemd-nspawn"):
        parser.error("it needs root and the package systemd-container")
    options.out.mkdir(parents=True, exist_ok=True)
    if not netns.inside():
        os.environ.update(DEB_BUILD_OPTIONS="noautodbgsym", DPKG_DEB_COMPRESSOR_TYPE="none")
        package = options.package or next(one for one in deb.build(PROGRAMS, options.out) if one.match("holdfast_*"))
        sys.argv += ["--package", str(package), "--system", str(options.system or system_for(package))]
    netns.require()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    counter = cases.Cases(options.only)
    with tempfile.TemporaryDirectory(prefix="holdfast-") as folder, contextlib.ExitStack() as stack:
        site = Site(stack, pathlib.Path(folder), options.system, options.package)
        # --only selects whole jobs, whose cases all begin with the role.
        for role in (*COMMANDS_MAX, "One node", "Self-repair", "Behind NAT"):
            if counter.selects(role) and not run_job(counter, site, role, options.out) and options.keep:
                break
        print(f"The transcripts are in {options.out}", flush=True)
        if options.keep:
            for name, machine in site.machines.items():
                print(f"{name}: nsenter --all -t {machine.pid}", flush=True)
            with contextlib.suppress(KeyboardInterrupt):
                signal.pause()
    return counter.finish()


if __name__ == "__main__":
    sys.exit(main())
