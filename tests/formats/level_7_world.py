"""The servers around the sample RELEASE-level7, and what its modules share.

The ports are stored, so they are fixed. That needs sample.enter_network().
"""

import contextlib
import dataclasses
import email
import email.policy

import cluster as cluster_module
import credentials
import level_3
import make_sample
import policy_kit
import sample
import scripted_smtp
from cases import expect, expect_equal, wait_until

SECONDS = 90
PORT, POLICY_SERVER_PORT = 2533, 10023
# Name -> address and reply to RCPT. Mail waits at `later`.
HOSTS = {"good": ("127.0.0.41", None), "later": ("127.0.0.42", "451 4.2.0 Later"),
         "unknown": ("127.0.0.43", "550 5.1.1 User unknown"), "primary": ("127.0.0.44", "550 5.1.1 User unknown")}
HOP = {name: f"[{address}]:{PORT}" for name, (address, _) in HOSTS.items()}
ROUTES = "".join(f'routes {{ destination: ".{name}.seven.test" next_hop: "{HOP[name]}" }}\n'
                 for name in ("good", "later", "unknown"))
AUTHOR = "joe@author.good.seven.test"


@dataclasses.dataclass
class World:
    cluster: cluster_module.Cluster
    site: credentials.Site
    hosts: dict[str, scripted_smtp.Host]
    policy_server: policy_kit.Scripted
    state: dict

    @property
    def node(self):
        return self.cluster.nodes[0]

    def rcpt(self, recipient, sender=AUTHOR):
        """The reply that an untrusted client gets."""
        with level_3.connect(self.node) as client:
            client.ehlo()
            wait_until(lambda: client.mail(sender)[0] == 250, SECONDS, "MAIL is accepted", 0.3)
            code, text = client.docmd(f"RCPT TO:<{recipient}>")
        return f"{code} {text.decode()}"

    def expect_rcpt(self, recipient, start, sender=AUTHOR):
        reply = self.rcpt(recipient, sender)
        expect(reply.startswith(start), f"{recipient}: {reply}, instead of {start}")

    def wait_rcpt(self, recipient, start):
        wait_until(lambda: self.rcpt(recipient).startswith(start), SECONDS,
                   lambda: f"{start} for {recipient}: {self.rcpt(recipient)}", 0.3)

    def receive(self, recipient, sender=AUTHOR, body_bytes=300):
        """From an untrusted client. Returns the queue id."""
        with level_3.connect(self.node) as client:
            client.ehlo()
            wait_until(lambda: client.mail(sender)[0] == 250, SECONDS, "MAIL is accepted", 0.3)
            code, text = client.docmd(f"RCPT TO:<{recipient}>")
            expect_equal(code, 250, f"the reply for {recipient} ({text!r})")
            _, text = client.data(sample.message("incoming", AUTHOR, recipient, body_bytes))
        return make_sample.QUEUED_AS.search(text.decode())[1]

    def taken(self, host, recipient):
        """Waits for the one message for `recipient`."""
        def found():
            return [one for one in self.hosts[host].taken if recipient in map(scripted_smtp.path_of, one.rcpts)]
        [taken] = wait_until(found, SECONDS, f"a message for {recipient} at `{host}`")
        return taken

    def message(self, host, recipient):
        return email.message_from_bytes(self.taken(host, recipient).content, policy=email.policy.default)


@contextlib.contextmanager
def surrounded(cluster, site, state):
    """Starts the servers that the policy names, except the directory."""
    with contextlib.ExitStack() as stack:
        hosts = {name: stack.enter_context(scripted_smtp.Host(address, PORT, {"RCPT": reply}))
                 for name, (address, reply) in HOSTS.items()}
        yield World(cluster, site, hosts, stack.enter_context(policy_kit.Scripted(port=POLICY_SERVER_PORT)), state)
